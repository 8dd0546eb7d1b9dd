package holdfast

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestMain keeps the tests away from a cluster that the environment names.
func TestMain(m *testing.M) {
	for _, name := range []string{"ENDPOINTS", "KEY", "KEY_FILE", "CA_FILE", "HEADERS", "HEADERS_FILE", "CLIENT_CERT_FILE", "CLIENT_KEY_FILE"} {
		os.Setenv("HOLDFAST_"+name, "")
	}
	m.Run()
}

func TestEnvironment(t *testing.T) {
	t.Setenv("HOLDFAST_ENDPOINTS", "HTTPS://A/; b:7100 [::1]:7100,https://a:443")
	t.Setenv("HOLDFAST_KEY", "hf_key\n")
	t.Setenv("HOLDFAST_HEADERS", "X-Id: a:b\r\n\nX-Token:secret\n")
	c, err := New(Config{})
	wantErr(t, err, nil)
	defer c.Close()
	wantEqual(t, "endpoints", strings.Join(c.transport.router.configured, " "), "https://a:443 https://b:7100 https://[::1]:7100")
	key, _ := c.transport.key(t.Context(), time.Second)
	wantEqual(t, "key", key, "hf_key")
	wantEqual(t, "headers", c.transport.headers(t.Context(), time.Minute), "User-Agent: holdfast-go\r\nX-Id: a:b\r\nX-Token: secret\r\n")
	config := Config{KeyFile: "file"}.withDefaults()
	wantEqual(t, "key beside a configured file", config.Key, "")

	t.Setenv("HOLDFAST_HEADERS", "secret")
	_, err = New(Config{})
	wantText(t, err.Error(), "invalid HOLDFAST_HEADERS")
}

func TestInvalidConfig(t *testing.T) {
	secret := "hf_" + strings.Repeat("s", 40)
	endpoints := []string{"a:1"}
	damagedCA := filepath.Join(t.TempDir(), "ca.pem")
	wantErr(t, os.WriteFile(damagedCA, []byte("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"), 0o600), nil)
	for want, config := range map[string]Config{
		"no endpoints":                {},
		`invalid endpoint "a"`:        {Endpoints: []string{"a"}},
		`invalid endpoint "a:1/v1"`:   {Endpoints: []string{"a:1/v1"}},
		`endpoint "a:65536"`:          {Endpoints: []string{"a:65536"}},
		"user name or password":       {Endpoints: []string{"http://me:" + secret + "@a"}},
		"not both":                    {Endpoints: endpoints, Key: secret, KeyFile: "file"},
		"one access key":              {Endpoints: endpoints, Key: secret + " " + secret},
		"not its content":             {Endpoints: endpoints, KeyFile: secret},
		"invalid KeyFile":             {Endpoints: endpoints, KeyFile: "missing"},
		"cannot read KeyFile":         {Endpoints: endpoints, KeyFile: "MC4C" + strings.Repeat("A", 60)},
		"cannot read CAFile":          {Endpoints: endpoints, CAFile: strings.Repeat("QmFn", 64)},
		"cannot read ClientCertFile":  {Endpoints: []string{"https://a"}, ClientCertFile: "0\x82\x01\x02"},
		"go.mod: it must contain PEM": {Endpoints: endpoints, CAFile: "go.mod"},
		"certificate 1 is unreadable": {Endpoints: endpoints, CAFile: damagedCA},
		"would not use the TLS":       {Endpoints: []string{"http://a"}, TLS: &tls.Config{}},
		"either CAFile or":            {Endpoints: endpoints, CAFile: "file", TLS: &tls.Config{RootCAs: x509.NewCertPool()}},
		"either ClientCertFile or":    {Endpoints: endpoints, ClientCertFile: "file", TLS: &tls.Config{Certificates: make([]tls.Certificate, 1)}},
		"no endpoint starts with":     {Endpoints: endpoints, ClientCertFile: "file"},
		"CERT_FILE) is not set":       {Endpoints: []string{"https://a"}, ClientKeyFile: "file"},
		"KeyFunc cannot":              {Endpoints: endpoints, Key: secret, KeyFunc: func(context.Context) (string, error) { return secret, nil }},
		"an HTTP token":               {Endpoints: endpoints, Headers: Headers{"X-Token: " + secret: ""}},
		"control character":           {Endpoints: endpoints, Headers: Headers{"X-Token": secret + "\r\nHost: b"}},
		"must be ASCII":               {Endpoints: endpoints, Headers: Headers{"X-Token": secret + "é"}},
		"sets accept-encoding":        {Endpoints: endpoints, Headers: Headers{"accept-encoding": "gzip"}},
		"sets HOST itself":            {Endpoints: endpoints, Headers: Headers{"HOST": secret}},
		"sets holdfast-api itself":    {Endpoints: endpoints, Headers: Headers{"holdfast-api": secret}},
		"needs another header":        {Endpoints: endpoints, Key: secret, Headers: Headers{"Authorization": secret}},
		"given twice":                 {Endpoints: endpoints, Headers: Headers{"X-Token": secret, "x-token": secret}},
		"invalid Timeout":             {Endpoints: endpoints, Timeout: 15},
	} {
		if _, err := New(config); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got the error %v, want one with %q and without the key", err, want)
		}
	}
}

func TestInvalidOptions(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, ctx := f.client(Config{}, "a"), t.Context()
		lock := func(opts ...Option) error { return c.WithLock(ctx, "lock", succeed, opts...) }
		lead := func(opts ...Option) error { return c.Lead(ctx, "lock", succeed, opts...) }
		once := func(run string, opts ...Option) error {
			_, err := c.Once(ctx, "job", run, succeed, opts...)
			return err
		}
		_, tryErr := c.TryAcquire(ctx, "lock", MaxWait(time.Second))
		for want, err := range map[string]error{
			"not apply to TryAcquire":                     tryErr,
			"invalid TTL 30ns: it must be from 1s to 24h": lock(TTL(30)),
			"invalid MaxWait":                             lock(MaxWait(-time.Second)),
			"invalid Semaphore 0":                         lock(Semaphore(0)),
			"cannot be combined":                          lock(Shared(), Semaphore(2)),
			"Permits(3) needs a Semaphore":                lock(Semaphore(2), Permits(3)),
			"MinHold cannot exceed MaxHold":               lock(MinHold(time.Hour), MaxHold(time.Minute)),
			"MaxAttempts applies only to Once":            lock(MaxAttempts(1)),
			"Value applies only to Lead":                  lock(Value(1)),
			"invalid number of locks 0":                   c.WithLocks(ctx, nil, nil),
			"listed twice":                                c.WithLocks(ctx, []string{"a", "b", "a"}, nil),
			`invalid lock name ""`:                        c.WithLocks(ctx, []string{"a", ""}, nil),
			"Semaphore applies only to":                   c.WithLocks(ctx, []string{"a"}, nil, Semaphore(2)),
			"RetryDenied applies only to":                 lock(RetryDenied(true)),
			"an option is nil":                            lock(nil),
			"invalid lock name":                           c.WithLock(ctx, "..", succeed),
			"invalid run name":                            once(""),
			"Shared applies only to":                      once("run", Shared()),
			"MaxWait does not apply":                      lead(MaxWait(0)),
			"invalid Value":                               lead(Value(func() {})),
			"invalid size of Value":                       lead(Value(slices.Repeat([]int{1}, 4096))),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got the error %v, want one with %q", err, want)
			}
		}
		wantEqual(t, "requests", len(f.state().requests), 0)
	})
}

func TestAnEndpointWithoutASchemeNeverGetsAKeyInClearText(t *testing.T) {
	keyFunc := func(context.Context) (string, error) { return "hf_key", nil }
	keyFile := writeFile(t, filepath.Join(t.TempDir(), "key"), "hf_key")
	for _, config := range []Config{{Key: "hf_key"}, {Key: "a.b.c"}, {KeyFile: keyFile}, {KeyFunc: keyFunc}} {
		for _, endpoint := range []string{"host:7100", "10.0.0.1:7100/locks", "[fd00::1]:7100", "localhost.example:7100", "127.0.0.1.example:7100", "notlocalhost:7100"} {
			config.Endpoints = []string{"localhost:7100", "http://other:7100", endpoint}
			_, err := New(config)
			wantText(t, fmt.Sprint(err), fmt.Sprintf("the endpoint %[1]q has no scheme, and the access key would be sent in clear text: "+
				"write https://%[1]s, or http://%[1]s on a trusted network", endpoint))
		}
	}
}

func TestAnEndpointWithoutASchemeNeverGetsExtraHeadersInClearText(t *testing.T) {
	const line = "X-Api-Key: secret"
	for name, test := range map[string]struct {
		headers     Headers
		lines, file string
	}{
		"option":   {headers: Headers{"X-Api-Key": "secret"}},
		"variable": {lines: line},
		"file":     {file: writeFile(t, filepath.Join(t.TempDir(), "headers"), line)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("HOLDFAST_HEADERS", test.lines)
			t.Setenv("HOLDFAST_HEADERS_FILE", test.file)
			_, err := New(Config{Endpoints: []string{"host:1"}, Headers: test.headers})
			wantText(t, fmt.Sprint(err), `the endpoint "host:1" has no scheme, and the extra headers would be sent in clear text`)
			for _, config := range []Config{
				{Endpoints: []string{"http://host:1", "localhost:1"}, Headers: test.headers},
				{Endpoints: []string{"host:1"}, Headers: Headers{}},
			} {
				c, err := New(config)
				wantErr(t, err, nil)
				wantErr(t, c.Close(), nil)
			}
		})
	}
}

func TestTheSchemeOfAnEndpointWithoutOne(t *testing.T) {
	caFile := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), encodeCertificate(newCA(t)))
	for _, test := range []struct {
		endpoints, key, caFile, want string
	}{
		{"host:1", "", "", "http://host:1"},
		{"http://host:1", "hf_key", "", "http://host:1"},
		{"LOCALHOST:1 a.localhost:1 127.8.0.1:1/a [::1]:1", "hf_key", "", "http://localhost:1 http://a.localhost:1 http://127.8.0.1:1/a http://[::1]:1"},
		{"host:1 localhost:1", "hf_key", caFile, "https://host:1 https://localhost:1"},
		{"host:1 http://other:1", "", caFile, "https://host:1 http://other:1"},
	} {
		t.Setenv("HOLDFAST_ENDPOINTS", test.endpoints)
		t.Setenv("HOLDFAST_KEY", test.key)
		t.Setenv("HOLDFAST_CA_FILE", test.caFile)
		c, err := New(Config{})
		wantErr(t, err, nil)
		wantEqual(t, "endpoints", strings.Join(c.transport.router.configured, " "), test.want)
		wantErr(t, c.Close(), nil)
	}
}

func TestMetadataIsMeasuredAsANodeMeasuresIt(t *testing.T) {
	text := strings.Repeat("<&>\u2028", 680) + "abcd" // 4,084 bytes
	escaped, err := json.Marshal(text)
	wantErr(t, err, nil)
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, ctx := f.client(Config{}, "a"), t.Context()
		for _, value := range []any{text, json.RawMessage(escaped)} {
			wantErr(t, c.WithLock(ctx, "lock", succeed, Metadata(object{"value": value})), nil)
			wantErr(t, c.Lead(ctx, "lock", succeed, Value(value)), nil)
		}
		for _, request := range f.received("acquire") {
			wantText(t, string(request.body), `"metadata":{"value":"`+text+`"}`)
		}
		wantText(t, fmt.Sprint(c.Lead(ctx, "lock", succeed, Value(text+"e"))), "invalid size of Value 4097")
	})
}

func TestLeaderHasMetadataBesideItsValue(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		proclaim := func(ctx context.Context, lock *Lock) error { return lock.Proclaim(ctx, 2) }
		wantErr(t, c.Lead(t.Context(), "lock", proclaim, Metadata(object{"area": "eu"}), Value(1)), nil)
		wantText(t, string(f.received("acquire")[0].body), `"metadata":{"value":1,"area":"eu"}`)
		wantText(t, string(f.received("proclaim")[0].body), `"metadata":{"value":2,"area":"eu"}`)

		wantErr(t, c.Lead(t.Context(), "lock", succeed, Metadata(object{})), nil)
		wantText(t, string(f.received("acquire")[1].body), `"metadata":{"value":null}`)

		wantText(t, c.Lead(t.Context(), "lock", succeed, Metadata(object{"value": 1})).Error(), "pass it as Value")
		half := strings.Repeat("x", 2048)
		wantText(t, c.Lead(t.Context(), "lock", succeed, Value(half), Metadata(object{"area": half})).Error(), "size of Value and Metadata")
	})
}

func TestMisplacedOptionListsItsMethods(t *testing.T) {
	err := (&options{recipe: recipeSchedule}).apply([]Option{OnQueued(nil)})
	wantEqual(t, "message", err.Error(), "holdfast: OnQueued applies only to WithLock, Acquire, TryAcquire, WithLocks, AcquireAll, Once and Lead")
}
