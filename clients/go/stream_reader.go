package holdfast

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
)

// eventBytesMax limits the memory that one event can take. Real events are far smaller.
const eventBytesMax = 1 << 20

var errEventTooLarge = errors.New("an event is too large")

// A streamEvent is one server-sent event.
type streamEvent struct {
	name  string
	data  []byte
	id    string
	hasID bool // An empty ID differs from a missing one, because it clears the cursor.
}

// A streamReader parses the server-sent events of watches, observers and notices.
type streamReader struct {
	lines *bufio.Scanner
}

func newStreamReader(body io.Reader) *streamReader {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, eventBytesMax)
	return &streamReader{lines}
}

// next returns the next complete event. The end of the stream is an error too.
func (r *streamReader) next() (streamEvent, error) {
	var event streamEvent
	for r.lines.Scan() {
		line := r.lines.Bytes()
		if len(line) == 0 && event.data != nil {
			return event, nil
		}
		if len(line) == 0 {
			event = streamEvent{}
		}
		field, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "event":
			event.name = string(value)
		case "id":
			event.id, event.hasID = string(value), true
		case "data":
			if len(event.data)+len(value) >= eventBytesMax {
				return streamEvent{}, errEventTooLarge
			}
			event.data = append(event.data, value...)
			event.data = append(event.data, '\n')
		}
	}
	if errors.Is(r.lines.Err(), bufio.ErrTooLong) {
		return streamEvent{}, errEventTooLarge
	}
	return streamEvent{}, cmp.Or(r.lines.Err(), io.ErrUnexpectedEOF)
}
