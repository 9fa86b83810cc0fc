package distrikv

import (
	"fmt"
	"os"
	"strings"
	"sync"
)

const maxWorkerNameBytes = 200

var ownName struct {
	once sync.Once
	text string
}

// workerName is how holds name this process.
func workerName() string {
	ownName.once.Do(func() {
		host, _ := os.Hostname()
		name := strings.Map(func(r rune) rune {
			if r < ' ' || r > '~' {
				return '?'
			}
			return r
		}, fmt.Sprintf("%s:%d", host, os.Getpid()))
		ownName.text = name[:smaller(len(name), maxWorkerNameBytes)]
	})
	return ownName.text
}
