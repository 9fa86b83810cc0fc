package distrikv_test

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"distrikv"
)

func TestEveryKindOfCallReportsAnUntrustedCertificateUntilTheFileHasItsCA(t *testing.T) {
	key, file := ownPrefix(t)+"k", filepath.Join(t.TempDir(), "shop.json")
	server := httptest.NewUnstartedServer(http.HandlerFunc(forward))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	save := func(ca []byte) {
		fields := map[string]any{"token": strings.Repeat("t", 32), "server_keys": []string{strings.Repeat("k", 40)}, "ca": string(ca)}
		is(t, os.WriteFile(file, must(json.Marshal(fields)), 0o600), nil)
	}
	save(nil)
	c := newClient(t, distrikv.Config{Credentials: file}, server.URL)
	for _, err := range []error{errorOf(c.Put(ctx, key, nil)), errorOf(c.Count(ctx, key)), errorOf(c.Watch(ctx, key))} {
		is(t, err, distrikv.ErrUnauthenticated)
		equal(t, strings.Contains(err.Error(), "cannot verify the certificate of "+server.URL+" with "+file), true)
	}
	is(t, c.SetToken("another"), distrikv.ErrBadRequest)
	save(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	equal(t, must(c.Increment(ctx, key, 1)), 1)
}
