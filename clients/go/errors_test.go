package holdfast

import (
	"log/slog"
	"strings"
	"testing"
)

const (
	unprintable = "caf\u00e9\nCRITICAL \x1b[2J\u0085\u2028\u202e"
	escapedText = `café\nCRITICAL \x1b[2J\u0085\u2028\u202e`
)

func TestTextFromUsersAddsNoLineToAnError(t *testing.T) {
	for _, err := range []error{
		&LostError{Lock: "lock", Detail: unprintable},
		&LostError{Session: "s-1", Detail: unprintable},
		&LostError{Lock: "lock", Session: "s-1", Detail: unprintable},
		&APIError{Code: "lock_held", Detail: unprintable},
		&MissedError{Message: unprintable},
	} {
		wantText(t, err.Error(), escapedText)
	}
	lock, _ := Stub{Name: unprintable}.Lock(t.Context())
	wantEqual(t, "list", listLocks([]*Lock{lock}), "lock "+escapedText)
}

// The default logger quotes the attributes of a record, but not its message.
func TestAWarningOfANodeAddsNoLineToTheLog(t *testing.T) {
	var message string
	keepMessage := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.MessageKey {
			message = a.Value.String()
		}
		return a
	}
	log := slog.New(slog.NewTextHandler(new(strings.Builder), &slog.HandlerOptions{ReplaceAttr: keepMessage}))
	(&worker{client: &Client{log: log}}).warn([]string{unprintable})
	wantEqual(t, "message", message, "holdfast: "+escapedText)
}
