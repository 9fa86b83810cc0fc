package distrikv

import (
	"bufio"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net/http"
)

// The client's side of RFC 6455, without extensions or text messages.
const (
	opContinuation, opBinary, opClose, opPing, opPong = 0, 2, 8, 9, 10

	finalBit, maskBit         = 0x80, 0x80
	maxShortLength            = 125 // also the limit of a control frame
	twoByteLength, longLength = 126, 127
	closedNormally            = 1000
	allAnswered               = "answered" // a node's reason for a close that follows all its replies
	acceptSuffix              = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	socketBufferBytes         = 32 << 10
)

var errBadFrame = errors.New("the node has sent an invalid WebSocket frame")

// askForUpgrade adds the headers to the request, and returns the test of its response.
func askForUpgrade(out *http.Request) (isAccepted func(*http.Response) bool, err error) {
	var nonce [16]byte
	_, err = rand.Read(nonce[:])
	key := base64.StdEncoding.EncodeToString(nonce[:])
	out.Header.Set("Connection", "Upgrade")
	out.Header.Set("Upgrade", "websocket")
	out.Header.Set("Sec-WebSocket-Version", "13")
	out.Header.Set("Sec-WebSocket-Key", key)
	proof := sha1.Sum([]byte(key + acceptSuffix))
	return func(r *http.Response) bool {
		return r.StatusCode == http.StatusSwitchingProtocols && r.Header.Get("Sec-WebSocket-Accept") == base64.StdEncoding.EncodeToString(proof[:])
	}, err
}

// A frameWriter collects the frames of one write.
type frameWriter struct {
	frames []byte
	masks  *bufio.Reader
	err    error
}

func newFrameWriter() *frameWriter { return &frameWriter{masks: bufio.NewReader(rand.Reader)} }

func (w *frameWriter) add(opcode byte, payload []byte) {
	out := append(w.frames, finalBit|opcode)
	switch size := len(payload); {
	case size <= maxShortLength:
		out = append(out, maskBit|byte(size))
	case size <= math.MaxUint16:
		out = binary.BigEndian.AppendUint16(append(out, maskBit|twoByteLength), uint16(size))
	default:
		out = binary.BigEndian.AppendUint64(append(out, maskBit|longLength), uint64(size))
	}
	start := len(out) + 4
	w.frames = append(append(out, 0, 0, 0, 0), payload...)
	mask, rest := w.frames[start-4:start], w.frames[start:]
	if _, err := io.ReadFull(w.masks, mask); err != nil {
		w.err = err
	}
	for twice := uint64(binary.LittleEndian.Uint32(mask)) * (1<<32 + 1); len(rest) >= 8; rest = rest[8:] {
		binary.LittleEndian.PutUint64(rest, binary.LittleEndian.Uint64(rest)^twice)
	}
	for i := range rest {
		rest[i] ^= mask[i%4]
	}
}

func (w *frameWriter) addClose() {
	w.add(opClose, binary.BigEndian.AppendUint16(nil, closedNormally))
}

func (w *frameWriter) flush(to io.Writer) error {
	if w.err == nil && len(w.frames) > 0 {
		_, w.err = to.Write(w.frames)
	}
	w.frames = w.frames[:0]
	return w.err
}

// A frameReader joins the fragments of messages, between which control frames may come.
type frameReader struct {
	input        *bufio.Reader
	message      []byte
	isFragmented bool // message has only the first fragments
	scratch      [maxShortLength]byte
}

// next returns a whole message or a control frame, which is valid until the next call.
func (r *frameReader) next() (opcode byte, payload []byte, err error) {
	for {
		first, size, err := r.readHead()
		opcode, isFinal := first&^finalBit, first&finalBit != 0
		switch {
		case err != nil:
			return 0, nil, err
		case opcode >= opClose && opcode <= opPong && isFinal && size <= maxShortLength:
			_, err = io.ReadFull(r.input, r.scratch[:size])
			return opcode, r.scratch[:size], err
		case opcode == opBinary && !r.isFragmented:
			r.message = r.message[:0]
		case opcode != opContinuation || !r.isFragmented:
			return 0, nil, errBadFrame
		}
		if size > uint64(maxReplyBytes-len(r.message)) {
			return 0, nil, errBadFrame
		}
		for r.isFragmented = !isFinal; size > 0; { // the buffer grows only as the bytes arrive
			piece, err := r.input.Peek(int(smaller(size, uint64(r.input.Size()))))
			if err != nil {
				return 0, nil, err
			}
			r.message, size = append(r.message, piece...), size-uint64(len(piece))
			_, _ = r.input.Discard(len(piece))
		}
		if isFinal {
			return opBinary, r.message, nil
		}
	}
}

func (r *frameReader) readHead() (first byte, size uint64, err error) {
	head := r.scratch[:8]
	if _, err = io.ReadFull(r.input, head[:2]); err != nil {
		return 0, 0, err
	}
	switch first, size = head[0], uint64(head[1]); {
	case size&maskBit != 0:
		err = errBadFrame
	case size == twoByteLength:
		_, err = io.ReadFull(r.input, head[:2])
		size = uint64(binary.BigEndian.Uint16(head))
	case size == longLength:
		_, err = io.ReadFull(r.input, head)
		size = binary.BigEndian.Uint64(head)
	}
	return first, size, err
}

// isOrderlyClose takes the payload of a close frame. Its code proves nothing, because a proxy sends 1001 too.
func isOrderlyClose(payload []byte) bool {
	return len(payload) >= 2 && string(payload[2:]) == allAnswered
}
