package distrikv_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"distrikv"
)

const opened = "event: open\ndata: {}\nid: t0\n\n"

func putEvent(key string, more bool) string {
	return fmt.Sprintf("event: put\ndata: {\"key\":%q,\"more\":%v}\nid: t%s\n\n", key, more, key)
}

// stream sends the text to a watch that resumes after the token, and then falls silent.
func stream(after, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("after") != after {
			refuse(500, "internal")(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("X-Heartbeat-Ms", "1000")
		fmt.Fprint(w, text)
		w.(http.Flusher).Flush()
		hang(w, r)
	}
}

func watchOf(t *testing.T, option distrikv.Option, script ...http.HandlerFunc) *distrikv.Watcher {
	t.Parallel()
	return must(newClient(t, distrikv.Config{}, newFakeNode(t, script...).URL).Watch(within(t, patience), "", option))
}

func expectEvents(t *testing.T, watch *distrikv.Watcher, events ...string) {
	t.Helper()
	for _, want := range events {
		if !watch.Next() {
			t.Fatalf("the watch has ended before %q: %v", want, watch.Err())
		}
		equal(t, strings.TrimSpace(fmt.Sprint(watch.Event().Kind, " ", watch.Event().Key)), want)
	}
}

func TestAWatchCopiesLargeValuesAndResumesFromAToken(t *testing.T) {
	key, large := ownPrefix(t), bytes.Repeat([]byte{0xff}, 300<<10)
	must(client.Put(ctx, key+"a", large))
	opts := []distrikv.Option{distrikv.Initial(), distrikv.AlsoPrefixes(key + "b")}
	watch := must(client.Watch(ctx, key+"a", opts...))
	expectEvents(t, watch, "reset", "put "+key+"a")
	equal(t, watch.Event().Value, large)
	expectEvents(t, watch, "synced")
	go watch.Close()
	equal(t, watch.Next(), false)
	is(t, watch.Err(), nil)

	must(client.Put(ctx, key+"b", nil))
	resumed := must(client.Watch(within(t, patience), key+"a", append(opts, distrikv.After(watch.Event().ResumeToken))...))
	expectEvents(t, resumed, "synced", "put "+key+"b")
}

func TestAWatchLeavesASilentNodeAndResumesBeforeAnUnfinishedGroup(t *testing.T) {
	watch := watchOf(t, distrikv.Option{}, stream("", opened+putEvent("1", false)+putEvent("2", true)+":\nid: t2\n\nevent: put\n"),
		stream("t1", putEvent("2", true)+putEvent("3", false)))
	expectEvents(t, watch, "put 1", "put 2", "put 3")
}

func TestAWatchLeavesANodeThatCannotReachAShard(t *testing.T) {
	watch := watchOf(t, distrikv.Progress(), stream("", opened+":\nunreachable: delhi\nid: t1\n\n"+putEvent("stayed", false)),
		stream("t1", "event: gap\ndata: {\"shard\":\"delhi\"}\nid: t2\n\n"))
	expectEvents(t, watch, "progress", "progress", "gap")
	equal(t, watch.Event().Shard, "delhi")
}

func TestAWatchStaysIfNoNodeReachesAShard(t *testing.T) {
	var script []http.HandlerFunc
	for _, node := range []string{"1", "2", "3", "4", "5"} {
		script = append(script, stream("t0", ":\nunreachable: delhi\n\n"+putEvent(node, false)))
	}
	expectEvents(t, watchOf(t, distrikv.After("t0"), script...), "put 4")
}

func TestAWatchNeverSkipsAnUnreadableEvent(t *testing.T) {
	watch := watchOf(t, distrikv.After("t0"), stream("t0", opened+"event: put\ndata: {\nid: t1\n\n"+putEvent("2", false)))
	equal(t, watch.Next(), false)
	is(t, watch.Err(), distrikv.ErrInternal)
}

func TestAWatchEndsWhenItsUserIsRefused(t *testing.T) {
	watch := watchOf(t, distrikv.RetryFor(distrikv.Forever), stream("", opened+"event: error\ndata: {}\n\n"), refuse(403, "forbidden"))
	equal(t, watch.Next(), false)
	is(t, watch.Err(), distrikv.ErrForbidden)
}
