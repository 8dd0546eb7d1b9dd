package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// secretPattern matches an access key, a JWT, or PEM as text or in base64.
var secretPattern = regexp.MustCompile(`hf_\w{40}|eyJ[\w-]+\.eyJ|-----BEGIN|LS0tLS1CRUdJT`)

// possibleSecretPattern matches DER or PKCS #12, raw or in base64, and any long text.
// A file can have such a name too.
var possibleSecretPattern = regexp.MustCompile(`^M[A-Za-z0-9+/= ]{63,}$|[[:cntrl:]]|.{256}`)

// A source is the content of a credential's file at one moment.
type source struct {
	option, path string
	isPathSecret bool // whether the path may be a misplaced secret that secretPattern misses
	isPipe       bool // a pipe, such as the shell's <(command), can be read only once
	isPEM        bool
	text         string
}

func (s *source) open() error {
	if secretPattern.MatchString(s.path) {
		// A file may have a name that resembles a secret, as long as no error quotes it.
		if _, err := os.Stat(s.path); err != nil || !s.isPathSecret {
			return fmt.Errorf("invalid %s: it must be the name of a file, not its content", s.option)
		}
	}
	s.isPathSecret = s.isPathSecret || possibleSecretPattern.MatchString(s.path)
	if absolute, err := filepath.Abs(s.path); err == nil {
		s.path = absolute
	}
	if err := s.read(); err != nil {
		return err
	}
	info, err := os.Stat(s.path)
	s.isPipe = err == nil && !info.Mode().IsRegular()
	return nil
}

func (s *source) read() error {
	if s.isPipe {
		return nil
	}
	data, err := os.ReadFile(s.path)
	if err != nil && s.isPathSecret {
		// The error is an [os.PathError], whose cause omits the path.
		return fmt.Errorf("cannot read %s: %w", s.option, errors.Unwrap(err))
	} else if err != nil {
		return fmt.Errorf("invalid %s: %w", s.option, err)
	}
	if s.isPEM {
		if err := rejectDER(data); err != nil {
			return s.invalid(err.Error())
		}
	}
	// UTF-16 without a byte order mark can be valid UTF-8, but has NUL bytes.
	if !utf8.Valid(data) || slices.Contains(data, 0) {
		return s.invalid("it is not valid UTF-8: save it as UTF-8 text, not as UTF-16, Latin-1 or a binary format")
	}
	s.text = strings.TrimPrefix(string(data), "\ufeff")
	return nil
}

// name is what errors call the file.
func (s *source) name() string {
	if s.isPathSecret {
		return s.option
	}
	return s.option + " " + s.path
}

func (s *source) invalid(why string) error { return fmt.Errorf("invalid %s: %s", s.name(), why) }

// A parser converts files to their value.
type parser[T any] func(sources []source) (T, error)

type loaded[T any] struct {
	sources []source
	value   T
}

// readsMax limits the concurrent reloads of a follower. A read of a hung file system
// cannot be canceled, and keeps a thread.
const readsMax = 8

// A reloader returns the current value of files. If that takes longer than patience,
// or ctx ends, it returns the last good value.
type reloader[T any] func(ctx context.Context, patience time.Duration) T

// A follower has no mutex, which would make renewals wait for the hung read of another call.
type follower[T any] struct {
	reads        chan struct{} // has an element for each reload in progress
	slowWarnings rateLimit
	parse        parser[T]
	log          *slog.Logger
	lastGood     atomic.Pointer[loaded[T]]
	problem      atomic.Value // why the last reload failed, or ""
}

// followFiles returns a function that reads the current value of the files. While
// one is missing or invalid, the last good value stays in use, with one warning.
func followFiles[T any](parse parser[T], log *slog.Logger, sources ...source) (reloader[T], error) {
	for i := range sources {
		if err := sources[i].open(); err != nil {
			return nil, err
		}
	}
	value, err := parse(sources)
	if err != nil {
		return nil, err
	}
	f := &follower[T]{parse: parse, log: log, reads: make(chan struct{}, readsMax)}
	f.lastGood.Store(&loaded[T]{sources, value})
	return f.current, nil
}

// current is a reloader.
func (f *follower[T]) current(ctx context.Context, patience time.Duration) T {
	result, late := make(chan T, 1), time.After(patience)
	for reads := f.reads; ; reads = nil {
		select {
		case reads <- struct{}{}:
			go func() {
				value := f.reloadOrKeep()
				<-f.reads
				result <- value
			}()
		case value := <-result:
			return value
		case <-ctx.Done():
			return f.lastGood.Load().value
		case <-late:
			last := f.lastGood.Load()
			if f.slowWarnings.allow() {
				f.log.Warn("holdfast: a file was not read in time, so its previous content is used: keep it on a local disk", "option", last.sources[0].option)
			}
			return last.value
		}
	}
}

func (f *follower[T]) reloadOrKeep() T {
	value, err := f.reload()
	if err == nil {
		f.problem.Store("")
		return value
	}
	last := f.lastGood.Load()
	if f.problem.Swap(err.Error()) != err.Error() {
		// The path has been read before, so it is no misplaced secret.
		f.log.Warn("holdfast: cannot reload a file, so its previous content stays in use", "file", last.sources[0].path, "error", err)
	}
	return last.value
}

func (f *follower[T]) reload() (value T, err error) {
	last := f.lastGood.Load()
	sources := slices.Clone(last.sources)
	for i := range sources {
		if err := sources[i].read(); err != nil {
			return value, err
		}
	}
	if slices.Equal(sources, last.sources) {
		return last.value, nil
	}
	value, err = f.parse(sources)
	if err == nil {
		f.lastGood.Store(&loaded[T]{sources, value})
	}
	return value, err
}
