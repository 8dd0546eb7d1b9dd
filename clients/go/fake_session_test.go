package holdfast

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A fakeSession makes a fakeCluster serve one session at a time with any number of locks.
type fakeSession struct {
	mu sync.Mutex
	fakeSessionState
}

type fakeSessionState struct {
	// before may delay a request, or respond to it with a status other than 200. It runs
	// without the mutex, and after does the same once the request has taken effect.
	before, after func(action string) int

	opened              int // the number in the ID, which changes only after a close
	ttl                 millis
	actions             []string
	holds               map[string]fakeHold // by lock
	token               int64
	lost                int
	taken               []takenGrant
	isClosed, isRevoked bool
	lacksTokensRoute    bool // like a node of release 2.0.0
	padding             int  // the bytes that are added to a read of the whole session
}

type fakeHold struct {
	requestID string
	token     int64
}

const sessionTTL = 12 * time.Second

func (f *fakeCluster) serveSessions() *fakeSession {
	fake := &fakeSession{holds: map[string]fakeHold{}}
	f.change(func(s *fakeState) { s.fault = fake.respond })
	return fake
}

func simulateSession(t *testing.T, test func(*testing.T, *fakeSession, *Session)) {
	t.Helper()
	simulate(t, func(t *testing.T, f *fakeCluster) {
		fake := f.serveSessions()
		session, err := f.client(Config{}, "a").NewSession(t.Context(), TTL(sessionTTL))
		wantErr(t, err, nil)
		test(t, fake, session)
	})
}

func (f *fakeSession) change(edit func(*fakeSessionState)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	edit(&f.fakeSessionState)
}

func (f *fakeSession) state() (s fakeSessionState) {
	f.change(func(current *fakeSessionState) { s = *current })
	return s
}

func (f *fakeSession) held() (count int) {
	f.change(func(s *fakeSessionState) { count = len(s.holds) })
	return count
}

func (f *fakeSession) count(action string) int {
	return len(slices.DeleteFunc(slices.Clone(f.state().actions), func(a string) bool { return a != action }))
}

// fail responds to these actions with a status, or to all actions if there are none.
func (f *fakeSession) fail(status int, actions ...string) {
	f.change(func(s *fakeSessionState) {
		s.before = func(action string) int {
			if len(actions) == 0 || slices.Contains(actions, action) {
				return status
			}
			return http.StatusOK
		}
	})
}

func (f *fakeSession) heal() { f.fail(http.StatusOK) }

// take takes a lock from the session. Renewals list it unless endedBy is "".
func (f *fakeSession) take(lock, endedBy string) {
	f.change(func(s *fakeSessionState) {
		s.lost++
		if endedBy != "" {
			s.taken = append(s.taken, takenGrant{Token: s.holds[lock].token, EndedBy: endedBy, Reason: "maintenance"})
		}
		if endedBy != "revoked" {
			delete(s.holds, lock)
		}
	})
}

func (f *fakeSession) respond(r fakeRequest) (status int, body object, isFaulty bool) {
	action := r.action
	switch isOfSession := path.Dir(r.url.Path) == "/v1/sessions"; {
	case action == "tokens":
		action = "read"
	case isOfSession && r.method == http.MethodGet:
		action = "read all"
	case isOfSession:
		action = "close"
	}
	codes := map[int]string{http.StatusUnauthorized: "unauthenticated", http.StatusServiceUnavailable: "no_leader"}
	if before := f.state().before; before != nil {
		if status := before(action); status != http.StatusOK {
			return status, problem(codes[status], ""), true
		}
	}
	f.change(func(s *fakeSessionState) { status, body = s.execute(action, r) })
	if after := f.state().after; after != nil {
		if status := after(action); status != http.StatusOK {
			return status, problem(codes[status], ""), true
		}
	}
	return status, body, true
}

func (s *fakeSessionState) execute(action string, r fakeRequest) (int, object) {
	var request acquireBody
	_ = json.Unmarshal(r.body, &request)
	lock, _, _ := strings.Cut(strings.TrimPrefix(r.url.Path, "/v1/locks/"), "/")
	s.actions = append(s.actions, action)
	s.ttl = cmp.Or(s.ttl, request.TTL)
	if action == "sessions" && (s.opened == 0 || s.isClosed) {
		s.opened++
		s.isClosed, s.isRevoked, s.lost, s.taken = false, false, 0, nil
	}
	id := fmt.Sprint("s-", s.opened)
	body := object{"session": id, "requestId": r.RequestID, "token": r.Token, "validForMs": s.ttl, "state": "none"}
	switch {
	case action == "close" && path.Base(r.url.Path) != id:
		return http.StatusNoContent, nil
	case r.method == http.MethodGet && action == lock:
		return http.StatusOK, object{"lock": lock, "holders": []object{{"token": s.holds[lock].token, "owner": "host-7"}}}
	case action == "close":
		s.isClosed = true
		clear(s.holds)
		return http.StatusNoContent, nil
	case action == "release" || action == "withdraw":
		if hold := s.holds[lock]; hold.token == r.Token || hold.requestID == r.RequestID {
			delete(s.holds, lock)
		}
	case s.isClosed || s.isRevoked:
		body = problem("session_ended", "")
		body["revoked"] = s.isRevoked
		return http.StatusGone, body
	case action == "read" && s.lacksTokensRoute:
		return http.StatusNotFound, problem("not_found", "")
	case action == "read":
		tokens := []int64{}
		for _, hold := range s.holds {
			tokens = append(tokens, hold.token)
		}
		body["tokens"] = tokens
	case action == "read all":
		holds := []grantedLock{}
		for name, hold := range s.holds {
			holds = append(holds, grantedLock{name, hold.token})
		}
		body["holds"], body["padding"] = holds, strings.Repeat("x", s.padding)
	case action == "acquire":
		hold, isHeld := s.holds[lock]
		if isHeld && hold.requestID != r.RequestID {
			body["sequence"], body["position"] = 9, 1
			return http.StatusAccepted, body
		}
		if !isHeld {
			s.token++
			s.holds[lock] = fakeHold{r.RequestID, s.token}
		}
		body["token"] = s.holds[lock].token
		if request.MaxHold > 0 {
			body["maxValidForMs"] = request.MaxHold
		}
	default:
		body["renewInMs"], body["requests"], body["lost"], body["taken"] = s.ttl/3, len(s.holds), s.lost, slices.Clone(s.taken)
	}
	return http.StatusOK, body
}
