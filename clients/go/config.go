package holdfast

import (
	"cmp"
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
	"sync"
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
	// CAFile names a PEM file with the only CAs to trust, which may be replaced
	// at any time. The default is HOLDFAST_CA_FILE, or else the system's CAs.
	CAFile string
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
	// Logger receives warnings about outages and lost locks. The default is
	// [slog.Default].
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	env := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
	if len(c.Endpoints) == 0 {
		c.Endpoints = []string{env("HOLDFAST_ENDPOINTS")}
	}
	if c.Key == "" && c.KeyFile == "" {
		c.Key, c.KeyFile = env("HOLDFAST_KEY"), env("HOLDFAST_KEY_FILE")
	}
	host, _ := os.Hostname() // The process ID alone is still a label.
	c.CAFile = cmp.Or(c.CAFile, env("HOLDFAST_CA_FILE"))
	c.Owner = cmp.Or(c.Owner, fmt.Sprintf("%s:%d", host, os.Getpid()))
	c.Timeout = cmp.Or(c.Timeout, 15*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return c
}

// parseEndpoints parses URLs that are separated by commas, semicolons or
// whitespace, as the CLI does.
func parseEndpoints(list string) ([]string, error) {
	if strings.Contains(list, "@") {
		return nil, errors.New("an endpoint cannot have a user name or password: set Key or HOLDFAST_KEY")
	}
	// If any entry uses TLS, those without a scheme must not send the key in clear text.
	scheme := "http"
	if strings.Contains(strings.ToLower(list), "https://") {
		scheme = "https"
	}
	var origins []string
	for entry := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }) {
		origin := parseOrigin(entry, scheme)
		if origin == "" {
			return nil, fmt.Errorf("invalid endpoint %.40q: write a scheme, host and port, like http://10.0.0.1:7100", entry)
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

// loadKey returns a function that returns the current key, or "". No error contains a key.
func loadKey(config Config) (func() string, error) {
	if config.Key == "" {
		return followFile("KeyFile (HOLDFAST_KEY_FILE)", config.KeyFile, parseKey, config.Logger)
	}
	if config.KeyFile != "" {
		return nil, errors.New("set either Key (HOLDFAST_KEY) or KeyFile (HOLDFAST_KEY_FILE), not both")
	}
	key, err := parseKey([]byte(config.Key))
	if err != nil {
		return nil, fmt.Errorf("invalid Key (HOLDFAST_KEY): %w", err)
	}
	return func() string { return key }, nil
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
	var mu sync.Mutex
	var hasWarned bool
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		value, err := load()
		if err == nil {
			current = value
		} else if !hasWarned {
			log.Warn("holdfast: cannot reload a file, so its previous content stays in use", "file", path, "error", err)
		}
		hasWarned = err != nil
		return current
	}, nil
}
