package holdfast

import (
	"fmt"
	"net/http"
	"testing"
)

// servePages responds to each read with the page for its path and cursor.
func servePages(f *fakeCluster, pages map[string]object) *Client {
	f.change(func(s *fakeState) {
		s.fault = func(r fakeRequest) (int, object, bool) {
			page, ok := pages[r.action+" "+r.url.Query().Get("cursor")]
			if !ok {
				return http.StatusBadRequest, problem("invalid_request", ""), true
			}
			return http.StatusOK, page, true
		}
	})
	return f.client(Config{}, "a")
}

func entries(sequences ...int) (list []object) {
	for _, sequence := range sequences {
		list = append(list, object{"sequence": sequence, "metadata": nil})
	}
	return list
}

func describeLists(holders []Holder, waiters []Waiter) string {
	var holding, waiting []int64
	for _, holder := range holders {
		holding = append(holding, holder.Sequence)
	}
	for _, waiter := range waiters {
		waiting = append(waiting, waiter.Sequence)
	}
	return fmt.Sprint(holding, waiting)
}

func TestInspectJoinsThePagesOfALock(t *testing.T) {
	for name, test := range map[string]struct {
		first, second object
		want          string
	}{
		"shared": {
			object{"holders": entries(1), "holderCount": 2, "queue": entries(3)},
			object{"holders": entries(2), "holderCount": 2, "queue": entries(4)},
			"[1 2] [3 4]",
		},
		"exclusive":                 {object{"holders": entries(1), "queue": entries(2)}, object{"queue": entries(3)}, "[1] [2 3]"},
		"handed over between pages": {object{"holders": entries(1), "queue": entries(2, 3)}, object{"holders": entries(2), "queue": entries(4)}, "[2] [3 4]"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				test.first["lock"], test.first["cursor"], test.second["lock"] = "lock", "a+b", "lock"
				info, err := servePages(f, map[string]object{"lock ": test.first, "lock a+b": test.second}).Inspect(t.Context(), "lock")
				wantErr(t, err, nil)
				wantEqual(t, "holders and waiters", describeLists(info.Holders, info.Waiters), test.want)
				wantEqual(t, "has metadata", info.Holders[0].Metadata != nil, false)
				wantEqual(t, "first query", f.received("lock")[0].url.RawQuery, "limit=1000")
			})
		})
	}
}

// A node counts unclaimed grants beyond the first 100 as holders, but does not list them.
func TestInspectTrustsANodeThatReportsTheLastPage(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		page := object{"lock": "lock", "holders": entries(1), "holderCount": 50, "cursor": nil}
		info, err := servePages(f, map[string]object{"lock ": page}).Inspect(t.Context(), "lock")
		wantErr(t, err, nil)
		wantEqual(t, "holders and waiters", describeLists(info.Holders, info.Waiters), "[1] []")
	})
}

func TestListFollowsTheCursorAndCompletesTheHolders(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := servePages(f, map[string]object{
			"locks ":       {"locks": []object{{"lock": "one", "holders": entries(1)}}, "cursor": "empty"},
			"locks empty":  {"locks": []object{}, "cursor": "shared"},
			"locks shared": {"locks": []object{{"lock": "many", "holders": entries(2), "holderCount": 2}}, "cursor": "rejected"},
			"many ":        {"lock": "many", "holders": entries(2, 3), "holderCount": 2},
		})
		var results []string
		for lock, err := range c.List(t.Context(), "") {
			results = append(results, lock.Name+describeLists(lock.Holders, nil)+asAPIError(err).Code)
		}
		wantEqual(t, "results", fmt.Sprintf("%q", results), `["one[1] []" "many[2 3] []" "[] []invalid_request"]`)
	})
}

func TestListAsksForAllHoldersUnlessTheNodeRejectsThat(t *testing.T) {
	for isRejected, wantRequests := range map[bool]int{false: 1, true: 2} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.change(func(s *fakeState) {
				s.fault = func(r fakeRequest) (int, object, bool) {
					if isRejected && r.url.Query().Has("allHolders") {
						return http.StatusBadRequest, problem("invalid_request", ""), true
					}
					return http.StatusOK, object{"locks": []object{{"lock": "many", "holders": entries(1, 2), "holderCount": 2}}}, true
				}
			})
			var results []string
			for lock, err := range f.client(Config{}, "a").List(t.Context(), "") {
				wantErr(t, err, nil)
				results = append(results, lock.Name+describeLists(lock.Holders, nil))
			}
			wantEqual(t, "results", fmt.Sprintf("%q", results), `["many[1 2] []"]`)
			wantEqual(t, "first query", f.received("locks")[0].url.Query().Get("allHolders"), "true")
			wantEqual(t, "requests", len(f.received("locks")), wantRequests)
		})
	}
}
