package holdfast

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// readEvents returns all events in a short form, and the error that ends them.
func readEvents(body io.Reader) (events []string, err error) {
	for reader := newStreamReader(body); ; {
		event, err := reader.next()
		if err != nil {
			return events, err
		}
		events = append(events, fmt.Sprintf("%s %t:%s %q", event.name, event.hasID, event.id, event.data))
	}
}

var streamSamples = map[string]string{
	"id: 7\nevent: a\ndata: {}\n\n":                `[a true:7 "{}\n"]`,
	"id:\r\nevent:a\r\ndata:1\r\ndata: 2\r\n\r\n":  `[a true: "1\n2\n"]`,
	"retry: 1000\n\n: comment\nevent: a\ndata\n\n": `[a false: "\n"]`,
	"id: 7\nevent: a\n\ndata: 1\n\n":               `[ false: "1\n"]`,
	"id: 7\nevent: cut off\ndata: {}\n":            `[]`,
}

func TestStreamReaderReturnsOnlyCompleteEvents(t *testing.T) {
	for text, want := range streamSamples {
		events, err := readEvents(strings.NewReader(text))
		wantErr(t, err, io.ErrUnexpectedEOF)
		wantEqual(t, text, fmt.Sprint(events), want)
	}
}

func TestStreamReaderLimitsTheSizeOfAnEvent(t *testing.T) {
	line := "data: " + strings.Repeat("x", 1023) + "\n"
	for _, text := range []string{strings.Repeat("x", eventBytesMax+1), strings.Repeat(line, eventBytesMax/1024+1)} {
		_, err := readEvents(strings.NewReader(text))
		wantErr(t, err, errEventTooLarge)
	}
}

func FuzzStreamReader(f *testing.F) {
	for text := range streamSamples {
		f.Add(text, uint(5))
	}
	f.Add(eventText("released", object{"lock": "a", "endedBy": "released", "holder": object{"metadata": object{"value": 1}}}), uint(0))
	f.Fuzz(func(t *testing.T, text string, cut uint) {
		whole, _ := readEvents(strings.NewReader(text))
		bytewise, _ := readEvents(iotest.OneByteReader(strings.NewReader(text)))
		wantEqual(t, "events, however the bytes arrive", slices.Equal(bytewise, whole), true)
		// A lone CR at the end counts as a line, although more of that line could follow.
		part, _ := readEvents(strings.NewReader(strings.TrimRight(text[:cut%uint(len(text)+1)], "\r")))
		wantEqual(t, "a broken stream has only the first events", len(part) <= len(whole) && slices.Equal(part, whole[:len(part)]), true)
		if event, err := newStreamReader(strings.NewReader(text)).next(); err == nil {
			_, _ = decodeWatchEvent(event) // It must not panic.
		}
	})
}
