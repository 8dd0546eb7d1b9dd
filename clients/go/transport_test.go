package holdfast

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func at(node string) func(fakeRequest) bool {
	return func(r fakeRequest) bool { return r.node == node }
}

// nodesOf lists the nodes that received the requests with this action.
func (f *fakeCluster) nodesOf(action string) (nodes string) {
	for _, r := range f.received(action) {
		nodes += r.node
	}
	return nodes
}

func TestFailover(t *testing.T) {
	faults := map[string]int{"no_leader": 503, "wrong_cluster": 421, "unauthenticated": 401, "silence": 0, "": 429}
	for code, status := range faults {
		t.Run(code, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				f.fail(status, code, at("a"))
				wantErr(t, f.client(Config{}, "a", "b", "c").WithLock(t.Context(), "lock", succeed), nil)
				wantEqual(t, "nodes", f.nodesOf("acquire")+f.nodesOf("release"), "abb")
				attempts := f.received("acquire")
				wantEqual(t, "request ID of the retry", attempts[1].RequestID, attempts[0].RequestID)
			})
		})
	}
}

func TestShortLeaseSurvivesASilentNode(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a", "b"), TTL(time.Second))
		f.fail(0, "", at("a"))
		time.Sleep(5 * time.Second)
		wantErr(t, lock.Release(), nil)
	})
}

func TestLeaseSurvivesASlowCluster(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a", "b", "c"))
		f.fail(0, "", func(fakeRequest) bool { time.Sleep(5 * time.Second); return false })
		time.Sleep(2 * time.Minute)
		wantErr(t, lock.Release(), nil)
	})
}

func TestOneNameWithSeveralAddresses(t *testing.T) {
	for code, status := range map[string]int{"silence": 0, "no_leader": 503} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			lock := acquire(t, f.client(Config{}, "a-b-down"))
			f.fail(status, code, at(f.nodesOf("acquire")))
			time.Sleep(time.Minute)
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestConnectionsAreReusedUntilTheNodeClosesThem(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "connections", len(f.state().conns), 1)
		f.state().conns[0].Close()
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "nodes", f.nodesOf("acquire"), "aa")
	})
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		for range 3 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
			time.Sleep(time.Minute)
		}
		wantEqual(t, "connections for a call each minute", len(f.state().conns), 1)
		time.Sleep(time.Minute)
		wantErr(t, f.state().conns[0].SetDeadline(time.Time{}), io.ErrClosedPipe)

		// An attempt on the closed connection would be in doubt, and need a withdrawal.
		f.fail(http.StatusLocked, "lock_held", always)
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), ErrHeld)
		wantErr(t, c.Close(), nil)
		wantEqual(t, "withdrawals", len(f.received("withdraw")), 0)
	})
}

func TestInformationalResponsesAreSkipped(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.sendsHints = true })
		wantErr(t, f.client(Config{}, "a").WithLock(t.Context(), "lock", succeed, MaxWait(0)), nil)
		wantEqual(t, "connections", len(f.state().conns), 1)
	})
}

func TestHostHasNoDefaultPort(t *testing.T) {
	for endpoint, want := range map[string]string{"http://a": "a", "https://a": "a", "a:8080": "a:8080", "http://[::1]": "[::1]"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			file := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), f.newCertificate("a"))
			c := f.client(Config{Endpoints: []string{endpoint}, CAFile: file})
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
			wantEqual(t, "host of "+endpoint, f.received("acquire")[0].host, want)
		})
	}
}

func TestOutageNamesItsCauses(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		_, err := f.client(Config{}, "down").TryAcquire(t.Context(), "lock")
		wantErr(t, err, ErrUnavailable)
		wantEqual(t, err.Error(), strings.Contains(err.Error(), "http://down:80: cannot connect: connection refused"), true)
	})
}

func TestDenialEndsACall(t *testing.T) {
	for nodes, want := range map[string]string{"a b c": "ab", "a down": "a"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.fail(http.StatusUnauthorized, "unauthenticated", always)
			wantErr(t, f.client(Config{}, strings.Fields(nodes)...).WithLock(t.Context(), "lock", succeed), ErrDenied)
			wantEqual(t, "nodes", f.nodesOf("acquire"), want)
		})
	}
}

func TestMembers(t *testing.T) {
	tests := []struct {
		name, members string
		config        Config
		want          string
	}{
		{"prefers the leader", "http://a,http://b", Config{}, "b"},
		{"behind a proxy", "http://b,http://c", Config{}, "a"},
		{"ignored", "http://a,http://b", Config{IgnoreMembers: true}, "a"},
		{"no key in clear text", "http://a,http://b", Config{Key: "hf_key"}, "a"},
	}
	for _, test := range tests {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.change(func(s *fakeState) { s.members, s.leader = test.members, "http://b" })
			wantErr(t, f.client(test.config, "a").WithLock(t.Context(), "lock", succeed), nil)
			wantEqual(t, test.name, f.nodesOf("release"), test.want)
		})
	}
}

func TestFailedLeaderIsNotTriedForEveryCall(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members, s.leader = "http://a,http://b", "http://b" })
		f.fail(0, "", at("b"))
		c := f.client(Config{}, "a")
		for range 3 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		}
		wantEqual(t, "nodes", f.nodesOf("release"), "baaa")
	})
}

func TestHolderOutlivesItsConfiguredNode(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members = "http://a" })
		lock := acquire(t, f.client(Config{}, "a"), TTL(time.Hour))
		for _, members := range []string{"http://a,http://b", "http://b,http://c", "http://c"} {
			f.change(func(s *fakeState) { s.members = members })
			time.Sleep(time.Minute)
		}
		f.fail(0, "", func(r fakeRequest) bool { return r.node != "c" })
		wantErr(t, lock.Release(), nil)
		wantEqual(t, "nodes", f.nodesOf("release"), "c")
	})
}

func TestReplacedCluster(t *testing.T) {
	for _, isOldRelease := range []bool{false, true} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			lock := acquire(t, c)
			// The same token holds the lock in the new cluster.
			f.change(func(s *fakeState) { s.id, s.isOldRelease = "second", isOldRelease })
			wantErr(t, lock.Release(), ErrLost)
			wantEqual(t, "the other holder keeps its lock", f.isHeld(), !isOldRelease)
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		})
	}
}

func TestKeyRotation(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		file := writeFile(t, filepath.Join(t.TempDir(), "key"), "hf_old\n")
		lock := acquire(t, f.client(Config{KeyFile: file}, "a"))
		writeFile(t, file, "")
		time.Sleep(8 * time.Second)
		wantEqual(t, "key while the file is empty", f.received("renew")[0].key, "Bearer hf_old")

		f.fail(http.StatusUnauthorized, "unauthenticated", func(r fakeRequest) bool { return r.key != "Bearer hf_new" })
		time.Sleep(15 * time.Second)
		writeFile(t, file, "hf_new")
		time.Sleep(time.Minute)

		f.fail(http.StatusUnauthorized, "unauthenticated", func(r fakeRequest) bool {
			writeFile(t, file, "hf_newest")
			return r.key != "Bearer hf_newest"
		})
		wantErr(t, lock.Release(), nil)
	})
}

func TestCARotation(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		file := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), f.newCertificate("a"))
		c := f.client(Config{Endpoints: []string{"https://a"}, CAFile: file, Timeout: time.Second})
		writeFile(t, file, f.newCertificate("another-host"))
		wantErr(t, c.WithLock(t.Context(), "lock", succeed, MaxWait(0)), ErrUnavailable)
		current := f.newCertificate("a")
		wantErr(t, c.WithLock(t.Context(), "lock", succeed, MaxWait(0)), ErrUnavailable)
		wantEqual(t, "requests to an unverified node", len(f.state().requests), 0)
		writeFile(t, file, current)
		wantErr(t, c.WithLock(t.Context(), "lock", succeed, MaxWait(0)), nil)
	})
}

// newCertificate gives the nodes a self-signed certificate, and returns it as PEM.
func (f *fakeCluster) newCertificate(host string) string {
	public, private, err := ed25519.GenerateKey(nil)
	wantErr(f.t, err, nil)
	template := &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	wantErr(f.t, err, nil)
	f.change(func(s *fakeState) {
		s.tls = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	})
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	wantErr(t, os.WriteFile(path, []byte(content), 0o600), nil)
	return path
}
