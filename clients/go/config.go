package holdfast

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

// Config configures a [Client]. The zero value uses the HOLDFAST_* environment
// variables.
type Config struct {
	// Endpoints are the URLs of all nodes, or the URL of a load balancer.
	// The default is HOLDFAST_ENDPOINTS.
	Endpoints []string
	// Key is an access key or a JWT. KeyFile names a file that contains one,
	// and that may be replaced at any time. If both are empty, the defaults are
	// HOLDFAST_KEY and HOLDFAST_KEY_FILE.
	Key, KeyFile string
	// KeyFunc returns the current key, instead of Key or KeyFile. The client calls
	// it before every request, so it should cache the key. If it fails or is slow, the
	// previous key stays in use. Concurrent requests share a call, but a slow call can
	// overlap the next. Its context ends after 20 seconds.
	KeyFunc func(context.Context) (string, error) `json:"-"`
	// CAFile names a PEM file with the only CAs to trust, which may be replaced
	// at any time. The default is HOLDFAST_CA_FILE, or else the system's CAs.
	CAFile string
	// TLS configures TLS, for example with a client certificate for a gateway. All
	// endpoints must then use https. Its RootCAs, if any, replace CAFile.
	TLS *tls.Config `json:"-"`
	// Headers are added to every request, for example to pass a gateway. If it is
	// nil, the default is HOLDFAST_HEADERS, with one "Name: value" per line, or the
	// file in that format which HOLDFAST_HEADERS_FILE names. [New] reads it once.
	Headers Headers
	// Owner is the name under which operators see this client. The default is
	// the host name and the process ID.
	Owner string
	// Timeout limits how long a call is retried during an outage, and how long
	// [Client.Close] waits. It does not limit the wait for a lock. The default
	// is 15 seconds.
	Timeout time.Duration
	// IgnoreMembers restricts the client to Endpoints. By default, a client
	// that has reached a member directly also uses the other members, and
	// prefers the leader.
	IgnoreMembers bool
	// IgnoreLeader keeps the client at its node while that responds, instead of moving
	// to the leader. Calls then take one more network hop, but a large fleet spreads its
	// connections over all nodes. The client still learns the other members.
	IgnoreLeader bool
	// Logger receives warnings about outages and lost locks. The default is
	// [slog.Default].
	Logger *slog.Logger
}

func (c Config) withDefaults() (_ Config, err error) {
	env := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
	if len(c.Endpoints) == 0 {
		c.Endpoints = []string{env("HOLDFAST_ENDPOINTS")}
	}
	if !c.hasKey() {
		c.Key, c.KeyFile = env("HOLDFAST_KEY"), env("HOLDFAST_KEY_FILE")
	}
	if c.TLS == nil || c.TLS.RootCAs == nil {
		c.CAFile = cmp.Or(c.CAFile, env("HOLDFAST_CA_FILE"))
	}
	if c.Headers == nil {
		c.Headers, err = headersFromEnvironment(env)
	}
	host, _ := os.Hostname() // The process ID alone is still a label.
	c.Owner = cmp.Or(c.Owner, fmt.Sprintf("%s:%d", host, os.Getpid()))
	c.Timeout = cmp.Or(c.Timeout, 15*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return c, err
}

func (c Config) hasKey() bool { return c.Key != "" || c.KeyFile != "" || c.KeyFunc != nil }

// parseEndpoints parses URLs that are separated by commas, semicolons or
// whitespace, as the CLI does.
func parseEndpoints(list string, needsTLS bool) ([]string, error) {
	if strings.Contains(list, "@") {
		return nil, errors.New("an endpoint cannot have a user name or password: set Key or HOLDFAST_KEY")
	}
	// If any entry uses TLS, those without a scheme must not send the key in clear text.
	scheme := "http"
	if needsTLS || strings.Contains(strings.ToLower(list), "https://") {
		scheme = "https"
	}
	var origins []string
	for entry := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }) {
		origin := parseOrigin(entry, scheme)
		if origin == "" {
			return nil, fmt.Errorf("invalid endpoint %.40q: write a scheme, host and port, like http://10.0.0.1:7100", entry)
		}
		if needsTLS && isCleartext(origin) {
			return nil, fmt.Errorf("the endpoint %s would not use the TLS configuration: write https://", origin)
		}
		if !slices.Contains(origins, origin) {
			origins = append(origins, origin)
		}
	}
	if len(origins) == 0 {
		return nil, errors.New("no endpoints: set Endpoints or HOLDFAST_ENDPOINTS")
	}
	return origins, nil
}

var (
	defaultPorts   = map[string]string{"http": "80", "https": "443"}
	addressPattern = regexp.MustCompile(`^(?:(https?)://)?([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?/?$`)
	keyPattern     = regexp.MustCompile(`^(hf_\w+|[\w-]+\.[\w-]+\.[\w-]+)$`)
	secretPattern  = regexp.MustCompile(`hf_\w{40}|eyJ[\w-]+\.eyJ|-----BEGIN`)
)

// parseOrigin normalizes an address to the form scheme://host:port. It returns
// "" if the address is invalid, or has neither a scheme nor a port.
func parseOrigin(address, defaultScheme string) string {
	m := addressPattern.FindStringSubmatch(strings.ToLower(address))
	if m == nil {
		return ""
	}
	port, err := strconv.ParseUint(cmp.Or(m[3], defaultPorts[m[1]]), 10, 16)
	if err != nil || port == 0 {
		return ""
	}
	return fmt.Sprintf("%s://%s:%d", cmp.Or(m[1], defaultScheme), m[2], port)
}

func isCleartext(origin string) bool { return strings.HasPrefix(origin, "http:") }

// A keySource returns the current key, or "". If that takes longer than patience, it
// returns the previous one. No error contains a key.
type keySource func(ctx context.Context, patience time.Duration) (string, error)

func loadKey(running context.Context, config Config) (keySource, error) {
	switch {
	case config.KeyFunc != nil && (config.Key != "" || config.KeyFile != ""):
		return nil, errors.New("KeyFunc cannot be combined with Key or KeyFile")
	case config.KeyFunc != nil:
		return (&keyFetcher{fetch: config.KeyFunc, running: running, log: config.Logger}).key, nil
	case config.Key == "":
		current, err := followFile("KeyFile (HOLDFAST_KEY_FILE)", config.KeyFile, parseKey, config.Logger)
		return func(context.Context, time.Duration) (string, error) { return current(), nil }, err
	case config.KeyFile != "":
		return nil, errors.New("set either Key (HOLDFAST_KEY) or KeyFile (HOLDFAST_KEY_FILE), not both")
	}
	key, err := parseKey([]byte(config.Key))
	if err != nil {
		return nil, fmt.Errorf("invalid Key (HOLDFAST_KEY): %w", err)
	}
	return func(context.Context, time.Duration) (string, error) { return key, nil }, nil
}

// loadTLS returns a function that returns the configuration for a new connection.
func loadTLS(config Config) (func() *tls.Config, error) {
	base := cmp.Or(config.TLS.Clone(), new(tls.Config))
	base.NextProtos = nil // A configuration that is shared with net/http may offer HTTP/2.
	if config.CAFile == "" {
		return base.Clone, nil
	}
	if base.RootCAs != nil {
		return nil, errors.New("set either CAFile or TLS.RootCAs, not both")
	}
	rootCAs, err := followFile("CAFile (HOLDFAST_CA_FILE)", config.CAFile, parseCAs, config.Logger)
	return func() *tls.Config {
		current := base.Clone()
		current.RootCAs = rootCAs()
		return current
	}, err
}

func parseKey(data []byte) (string, error) {
	key := strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff"))
	if !keyPattern.MatchString(key) {
		return "", errors.New("it must contain one access key (hf_...) or one JWT")
	}
	return key, nil
}

func parseCAs(data []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, errors.New("it must contain PEM certificates")
	}
	return pool, nil
}

// followFile returns a function that reads the file's current value, which is
// the zero value without a path. While the file is missing or invalid, the last
// valid value stays in use.
func followFile[T any](option, path string, parse func([]byte) (T, error), log *slog.Logger) (func() T, error) {
	var current T
	if path == "" {
		return func() T { return current }, nil
	}
	if secretPattern.MatchString(path) {
		return nil, fmt.Errorf("invalid %s: it must be the name of a file, not its content", option)
	}
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	load := func() (value T, err error) {
		data, err := os.ReadFile(path)
		if err != nil {
			return value, err
		}
		return parse(data)
	}
	current, err := load()
	if err != nil {
		return nil, fmt.Errorf("invalid %s: %w", option, err)
	}
	// A pipe, such as the shell's <(command), can be read only once.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return func() T { return current }, nil
	}
	// A mutex would make renewals wait for the reads of other calls.
	var last atomic.Pointer[T]
	var hasWarned atomic.Bool
	last.Store(&current)
	return func() T {
		value, err := load()
		hadWarned := hasWarned.Swap(err != nil)
		if err == nil {
			last.Store(&value)
			return value
		}
		if !hadWarned {
			log.Warn("holdfast: cannot reload a file, so its previous content stays in use", "file", path, "error", err)
		}
		return *last.Load()
	}, nil
}
