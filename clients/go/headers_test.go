package holdfast

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func headersFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "headers")
	wantErr(t, os.WriteFile(path, []byte(content), 0o600), nil)
	return path
}

func TestHeadersComeFromAFileUnlessTheyAreConfigured(t *testing.T) {
	t.Setenv("HOLDFAST_HEADERS_FILE", headersFile(t, "\ufeffX-Id: one\r\n\r\nX-Token: two\r\n"))
	simulate(t, func(t *testing.T, f *fakeCluster) {
		for want, config := range map[string]Config{"one,two": {}, "own,": {Headers: Headers{"X-Id": "own"}}} {
			wantErr(t, f.client(config, "a").WithLock(t.Context(), "lock", succeed), nil)
			header := last(f.received("acquire")).header
			wantEqual(t, "headers", header.Get("X-Id")+","+header.Get("X-Token"), want)
		}
	})
}

func TestInvalidHeadersFileIsRejectedWithoutItsSecrets(t *testing.T) {
	for want, test := range map[string]struct{ path, lines string }{
		"not both":                          {path: headersFile(t, "X-Token: secret"), lines: "X-Id: secret"},
		"cannot read HOLDFAST_HEADERS_FILE": {path: "X-Token: secret"},
		"contains no header":                {path: headersFile(t, "\n")},
		"HOLDFAST_HEADERS_FILE: each line":  {path: headersFile(t, "secret")},
	} {
		t.Setenv("HOLDFAST_HEADERS_FILE", test.path)
		t.Setenv("HOLDFAST_HEADERS", test.lines)
		_, err := New(Config{Endpoints: []string{"http://a"}})
		wantText(t, err.Error(), want)
		wantEqual(t, "quotes a secret", strings.Contains(err.Error(), "secret"), false)
	}
}
