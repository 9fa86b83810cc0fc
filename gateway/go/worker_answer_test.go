package distrikv

import (
	"net/http"
	"testing"
)

func readAnswerTo(order takeOrder, content string) (takeAnswer, error) {
	r := &reply{Response: &http.Response{StatusCode: http.StatusOK}, content: []byte(content), node: &node{}}
	return (&Queue{name: "q"}).readTakeAnswer(r, order)
}

func TestTheValuesOfAnAnswerAreCutByTheirSizes(t *testing.T) {
	answer, err := readAnswerTo(takeOrder{count: 3}, `{"jobs":[{"size":2},{"size":0},{"size":1}]}`+"\na\nb")
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"a\n", "", "b"} {
		if got := answer.jobs[i].Value; got == nil || string(got) != want {
			t.Errorf("job %d has the value %#v, want %q", i, got, want)
		}
	}
}

func TestAnAnswerThatDoesNotFitItsOrderGivesNoJob(t *testing.T) {
	for flaw, content := range map[string]string{
		"no JSON":          "<html>",
		"no list of jobs":  `{"finished":[204]}`,
		"too many jobs":    `{"finished":[204],"jobs":[{},{},{}]}`,
		"a missing status": `{"finished":[],"jobs":[{}]}`,
		"a cut value":      `{"finished":[204],"jobs":[{"size":1},{"size":2}]}` + "\nab",
	} {
		if answer, err := readAnswerTo(takeOrder{[]string{"receipt"}, 2}, content); err == nil || len(answer.jobs) > 0 {
			t.Errorf("%s: got %d jobs and the error %v", flaw, len(answer.jobs), err)
		}
	}
}
