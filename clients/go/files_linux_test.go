package holdfast

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// hangReads replaces a file with a pipe, whose readers block until the test ends.
func hangReads(t *testing.T, path string) {
	t.Helper()
	wantErr(t, os.Remove(path), nil)
	wantErr(t, syscall.Mkfifo(path, 0o600), nil)
	writer, err := os.OpenFile(path, os.O_RDWR, 0)
	wantErr(t, err, nil)
	t.Cleanup(func() { wantErr(t, errors.Join(os.Remove(path), writer.Close()), nil) })
}

// Virtual time stands still during a system call, so this test runs on real time.
func TestHungFilesBlockNoRequestAndFewGoroutines(t *testing.T) {
	keyFile := writeFile(t, filepath.Join(t.TempDir(), "key"), "hf_key")
	headersFile := writeFile(t, filepath.Join(t.TempDir(), "headers"), "X-Token: a")
	t.Setenv("HOLDFAST_HEADERS_FILE", headersFile)
	logs := new(fakeCluster)
	c, err := New(Config{Endpoints: []string{"http://a:1"}, KeyFile: keyFile, Logger: slog.New(slog.NewTextHandler(logs, nil))})
	wantErr(t, err, nil)
	defer c.Close()
	hangReads(t, keyFile)
	hangReads(t, headersFile)

	for range 50 {
		req, err := c.transport.newHTTPRequest(t.Context(), "GET", "/", "", time.Millisecond)
		wantErr(t, err, nil)
		wantEqual(t, "key", req.key, "hf_key")
		wantText(t, req.headers, "X-Token: a")
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	wantText(t, c.transport.headers(canceled, day), "X-Token: a")

	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	wantEqual(t, "hung reads are limited", strings.Count(string(stacks), "os.ReadFile(") <= 2*readsMax, true)
	wantEqual(t, "warnings", strings.Count(string(logs.state().log), "not read in time"), 2)
	wantText(t, string(logs.state().log), "HOLDFAST_HEADERS_FILE")
	wantEqual(t, "a path that may be a secret is logged", strings.Contains(string(logs.state().log), headersFile), false)
}
