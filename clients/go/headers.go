package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Headers are extra HTTP headers, by name. Their values are treated as secrets: they
// are hidden when Headers are printed or encoded as JSON, and an address that the
// client learns from the cluster gets them only over TLS.
//
// [New] rejects the headers that the client sets itself: Host, Connection, Upgrade,
// Content-Length, Content-Type, Transfer-Encoding, Accept-Encoding, those that start with
// Holdfast-, and Authorization if the client has a key. Values must be printable ASCII.
type Headers map[string]string

// Format prints the names without their values.
func (h Headers) Format(f fmt.State, _ rune) { fmt.Fprint(f, h.redacted()) }

// MarshalJSON encodes the names without their values.
func (h Headers) MarshalJSON() ([]byte, error) { return json.Marshal(h.redacted()) }

func (h Headers) redacted() map[string]string {
	redacted := make(map[string]string, len(h))
	for name := range h {
		redacted[name] = "[redacted]"
	}
	return redacted
}

var (
	headerNamePattern = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")
	reservedHeaders   = []string{"Host", "Connection", "Upgrade", "Content-Length", "Content-Type", "Transfer-Encoding", "Accept-Encoding"}
)

// A headerSource provides the header lines that all requests have.
type headerSource struct {
	lines      reloader[string]
	hasSecret  bool // whether any comes from the user
	isFromFile bool
}

func loadHeaders(config Config) (headerSource, error) {
	lines, path := env("HOLDFAST_HEADERS"), env("HOLDFAST_HEADERS_FILE")
	switch {
	case config.Headers != nil:
		return fixedHeaders(config.Headers, config.hasKey())
	case path != "" && lines != "":
		return headerSource{}, errors.New("set either HOLDFAST_HEADERS or HOLDFAST_HEADERS_FILE, not both")
	case path != "":
		parse := func(files []source) (string, error) {
			return parseHeadersFile(files[0], config.hasKey())
		}
		current, err := followFiles(parse, config.Logger, source{option: "HOLDFAST_HEADERS_FILE", path: path, isPathSecret: true})
		return headerSource{lines: current, hasSecret: true, isFromFile: true}, err
	}
	headers, err := parseHeaders("HOLDFAST_HEADERS", lines)
	if err != nil {
		return headerSource{}, err
	}
	return fixedHeaders(headers, config.hasKey())
}

func fixedHeaders(headers Headers, hasKey bool) (headerSource, error) {
	lines, err := headers.encode(hasKey)
	if err != nil {
		return headerSource{}, fmt.Errorf("invalid Headers (HOLDFAST_HEADERS): %w", err)
	}
	return headerSource{lines: func(context.Context, time.Duration) string { return lines }, hasSecret: len(headers) > 0}, nil
}

func parseHeadersFile(file source, hasKey bool) (string, error) {
	headers, err := parseHeaders(file.option, file.text)
	if err != nil {
		return "", err
	}
	if len(headers) == 0 {
		return "", file.invalid("the file contains no header")
	}
	lines, err := headers.encode(hasKey)
	if err != nil {
		return "", file.invalid(err.Error())
	}
	return lines, nil
}

// parseHeaders parses the lines that an environment variable provides.
func parseHeaders(variable, lines string) (Headers, error) {
	headers := Headers{}
	for line := range strings.FieldsFuncSeq(lines, func(r rune) bool { return r == '\r' || r == '\n' }) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		if _, isRepeated := headers[name]; !ok || isRepeated {
			return nil, fmt.Errorf(`invalid %s: each line must have the form "Name: value", and a name of its own`, variable)
		}
		headers[name] = strings.TrimSpace(value)
	}
	return headers, nil
}

// encode returns the header lines that all requests have. No error contains a value.
func (h Headers) encode(hasKey bool) (string, error) {
	header := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(h)) {
		switch canonical := http.CanonicalHeaderKey(name); {
		case !headerNamePattern.MatchString(name):
			// The name may be a whole line, with its value.
			return "", errors.New("a name must be an HTTP token, without spaces or a colon")
		case slices.Contains(reservedHeaders, canonical) || strings.HasPrefix(canonical, "Holdfast-"):
			return "", fmt.Errorf("the client sets %s itself", name)
		case canonical == "Authorization" && hasKey:
			return "", errors.New("the client sends its key as Authorization, so a gateway needs another header")
		case strings.ContainsFunc(h[name], func(r rune) bool { return r < ' ' || r > '~' }):
			return "", fmt.Errorf("the value of %s must be ASCII without control characters, such as line breaks", name)
		case header[canonical] != nil:
			return "", fmt.Errorf("%s is given twice", name)
		}
		header.Set(name, h[name])
	}
	if header["User-Agent"] == nil {
		header.Set("User-Agent", "holdfast-go")
	}
	var lines strings.Builder
	err := header.Write(&lines)
	return lines.String(), err
}
