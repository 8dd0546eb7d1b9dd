package holdfast

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Config configures a [Client]. The zero value uses the HOLDFAST_* environment
// variables.
type Config struct {
	// Endpoints are the URLs of all nodes, or the URL of a gateway, which may
	// have a path prefix. The default is HOLDFAST_ENDPOINTS.
	//
	// An endpoint without a scheme uses https if another endpoint does, or if CAFile
	// or TLS is set. Otherwise it uses http, and a client with a key or Headers accepts
	// it only on loopback.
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
	// ClientCertFile names a PEM file with a client certificate for a gateway, followed
	// by its intermediate CAs. ClientKeyFile has its private key, unless that is in the
	// same file. Both may be replaced at any time. If both are empty, the defaults are
	// HOLDFAST_CLIENT_CERT_FILE and HOLDFAST_CLIENT_KEY_FILE, provided that
	// HOLDFAST_PRESENT_CLIENT_CERT is "true", "yes" or "1".
	ClientCertFile, ClientKeyFile string
	// TLS configures TLS in code. All endpoints must then use https. Its RootCAs, if
	// any, replace CAFile, and its certificates replace ClientCertFile.
	TLS *tls.Config `json:"-"`
	// Headers are added to every request, for example to pass a gateway. If it is
	// nil, the default is HOLDFAST_HEADERS, with one "Name: value" per line, or the
	// file in that format which HOLDFAST_HEADERS_FILE names, and which may be
	// replaced at any time.
	Headers Headers
	// Owner is the name under which operators see this client. The default is
	// the host name and the process ID.
	Owner string
	// Timeout limits how long a call is retried during an outage, and how long
	// [Client.Close] waits for releases. It limits neither the wait for a lock
	// nor the wait for work. The default is 15 seconds.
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
	// Listener receives grants, releases, losses, late renewals and outages, for example
	// to record metrics. It gets one event at a time, in order, on a goroutine of its
	// own, so it cannot delay a renewal. A panic is logged. If it falls 10,000 events
	// behind, the client drops further ones, and logs that.
	//
	// A client with a listener connects at once, and notices an outage even while it is idle.
	Listener func(ClientEvent) `json:"-"`
}

func env(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// withDefaults leaves the headers to loadHeaders, and the client certificate to loadTLS.
func (c Config) withDefaults() Config {
	if len(c.Endpoints) == 0 {
		c.Endpoints = []string{env("HOLDFAST_ENDPOINTS")}
	}
	if !c.hasKey() {
		c.Key, c.KeyFile = env("HOLDFAST_KEY"), env("HOLDFAST_KEY_FILE")
	}
	if c.TLS == nil || c.TLS.RootCAs == nil {
		c.CAFile = cmp.Or(c.CAFile, env("HOLDFAST_CA_FILE"))
	}
	host, _ := os.Hostname() // The process ID alone is still a label.
	c.Owner = cmp.Or(c.Owner, fmt.Sprintf("%s:%d", host, os.Getpid()))
	c.Timeout = cmp.Or(c.Timeout, defaultTimeout)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return c
}

func (c Config) hasKey() bool { return c.Key != "" || c.KeyFile != "" || c.KeyFunc != nil }

// describeSecret names what the client would expose over plain HTTP, or returns "".
func describeSecret(config Config, headers headerSource) string {
	switch {
	case config.hasKey():
		return "the access key"
	case headers.hasSecret:
		return "the extra headers"
	}
	return ""
}

// parseEndpoints parses URLs that are separated by commas, semicolons or
// whitespace, as the CLI does. Each result is an origin with its path prefix, if any.
func parseEndpoints(config Config, secret string) ([]string, error) {
	list, needsTLS := strings.Join(config.Endpoints, ","), config.TLS != nil
	if strings.Contains(list, "@") {
		return nil, errors.New("an endpoint cannot have a user name or password: set Key or HOLDFAST_KEY")
	}
	// If any entry uses TLS, those without a scheme must not send the key in clear text.
	scheme := "http"
	if needsTLS || config.CAFile != "" || strings.Contains(strings.ToLower(list), "https://") {
		scheme = "https"
	}
	var endpoints []string
	for entry := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }) {
		endpoint, err := parseEndpoint(entry, scheme)
		if err != nil {
			return nil, fmt.Errorf("invalid endpoint %.80q: %w", entry, err)
		}
		if needsTLS && isCleartext(endpoint) {
			return nil, fmt.Errorf("the endpoint %s would not use the TLS configuration: write https://", endpoint)
		}
		if secret != "" && isCleartext(endpoint) && !strings.Contains(entry, "://") && !isLoopback(endpoint) {
			return nil, fmt.Errorf("the endpoint %[1]q has no scheme, and %[2]s would be sent in clear text: "+
				"write https://%[1]s, or http://%[1]s on a trusted network", entry, secret)
		}
		if !slices.Contains(endpoints, endpoint) {
			endpoints = append(endpoints, endpoint)
		}
	}
	if len(endpoints) == 0 {
		return nil, errors.New("no endpoints: set Endpoints or HOLDFAST_ENDPOINTS")
	}
	return endpoints, nil
}

var (
	defaultPorts      = map[string]string{"http": "80", "https": "443"}
	addressPattern    = regexp.MustCompile(`^(?:(https?)://)?([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?/?$`)
	keyPattern        = regexp.MustCompile(`^(hf_\w+|[\w-]+\.[\w-]+\.[\w-]+)$`)
	cutOffKeyPattern  = regexp.MustCompile(`^hf_[0-9a-f]{1,12}(_[0-9a-f]{0,63})?$`)
	beforePathPattern = regexp.MustCompile(`^(\w+://)?[^/]*`)
	prefixPattern     = regexp.MustCompile(`^(/[\w.~%:+-]+)*$`)
)

func parseEndpoint(entry, defaultScheme string) (string, error) {
	address, prefix := cutPrefix(strings.TrimSuffix(entry, "/"))
	origin := parseOrigin(address, defaultScheme)
	hasDotSegment := strings.Contains(prefix+"/", "/./") || strings.Contains(prefix+"/", "/../")
	if origin == "" || !prefixPattern.MatchString(prefix) || hasDotSegment {
		return "", errors.New("write a URL like http://10.0.0.1:7100 or https://gateway.example/locks")
	}
	if strings.HasSuffix(prefix, "/v1") {
		return "", errors.New("remove /v1, which the client adds itself")
	}
	return origin + prefix, nil
}

// cutPrefix splits an endpoint before its path prefix, which may be "".
func cutPrefix(endpoint string) (address, prefix string) {
	address = beforePathPattern.FindString(endpoint)
	return address, endpoint[len(address):]
}

func hasPathPrefix(endpoint string) bool {
	_, prefix := cutPrefix(endpoint)
	return prefix != ""
}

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

func isCleartext(endpoint string) bool { return strings.HasPrefix(endpoint, "http:") }

func isLoopback(endpoint string) bool {
	address, _ := cutPrefix(endpoint)
	_, hostAndPort, _ := strings.Cut(address, "://")
	host, _, _ := net.SplitHostPort(hostAndPort)
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host).IsLoopback()
}

// A keySource returns the current key, or "". If that takes longer than patience, it
// returns the previous one. No error contains a key.
type keySource func(ctx context.Context, patience time.Duration) (string, error)

func loadKey(running context.Context, config Config) (keySource, error) {
	switch {
	case config.KeyFunc != nil && (config.Key != "" || config.KeyFile != ""):
		return nil, errors.New("KeyFunc cannot be combined with Key or KeyFile")
	case config.KeyFunc != nil:
		return (&keyFetcher{keyFunc: config.KeyFunc, running: running, log: config.Logger}).key, nil
	case !config.hasKey():
		return func(context.Context, time.Duration) (string, error) { return "", nil }, nil
	case config.Key == "":
		current, err := followFiles(parseKeyFile, config.Logger, source{option: "KeyFile (HOLDFAST_KEY_FILE)", path: config.KeyFile})
		return func(ctx context.Context, patience time.Duration) (string, error) { return current(ctx, patience), nil }, err
	case config.KeyFile != "":
		return nil, errors.New("set either Key (HOLDFAST_KEY) or KeyFile (HOLDFAST_KEY_FILE), not both")
	}
	key, err := parseKey([]byte(config.Key))
	if err != nil {
		return nil, fmt.Errorf("invalid Key (HOLDFAST_KEY): %w", err)
	}
	return func(context.Context, time.Duration) (string, error) { return key, nil }, nil
}

func parseKey(data []byte) (string, error) {
	key := strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff"))
	if !keyPattern.MatchString(key) {
		return "", errors.New("it must contain one access key (hf_...) or one JWT")
	}
	return key, nil
}

func parseKeyFile(files []source) (string, error) {
	key, err := parseKey([]byte(files[0].text))
	if err != nil {
		return "", files[0].invalid(err.Error())
	}
	if cutOffKeyPattern.MatchString(key) {
		return "", files[0].invalid("it ends in the middle of a key")
	}
	return key, nil
}

func inRange[T int | time.Duration](option string, value, lowest, highest T) error {
	if value < lowest || value > highest {
		return fmt.Errorf("invalid %s %v: it must be from %v to %v", option, value, lowest, highest)
	}
	return nil
}
