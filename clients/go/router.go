package holdfast

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A router chooses the endpoint for each attempt, follows membership changes,
// and detects responses from another cluster.
//
// Responses list the members, so that a client outlives the nodes that it was
// configured with. The router uses that list only after it has reached a member
// directly, because behind a proxy the members' addresses may lead nowhere.
type router struct {
	configured    []string
	followMembers bool
	followLeader  bool
	needsTLS      bool // whether a learned address must prove its identity
	now           clock
	newPool       func(endpoint string) *pool

	cluster atomic.Value // a string, which every check of a lock reads without the mutex
	leader  atomic.Value // a string: the last endpoint that a node has named as the leader

	mu sync.Mutex
	// Each call starts at the first endpoint.
	pools     []*pool
	votes     map[string]string // the cluster of each configured endpoint
	members   []string
	refreshAt time.Time // when the member list is old
	followAt  time.Time // when to return to a leader that failed

	membersHeader, leaderHeader string
}

func newRouter(endpoints []string, config Config, hasSecret bool, now clock, newPool func(string) *pool) *router {
	// A path prefix shows that the client is behind a gateway, which it must not leave for an advertised address.
	isDirect := !slices.ContainsFunc(endpoints, hasPathPrefix)
	r := &router{
		configured:    endpoints,
		followMembers: !config.IgnoreMembers && isDirect,
		followLeader:  !config.IgnoreLeader,
		needsTLS:      hasSecret || !slices.ContainsFunc(endpoints, isCleartext),
		now:           now,
		newPool:       newPool,
		votes:         map[string]string{},
	}
	// Clients start at different nodes, which spreads the load.
	for _, i := range rand.Perm(len(endpoints)) {
		r.pools = append(r.pools, newPool(endpoints[i]))
	}
	return r
}

// pick returns the pool of the best endpoint that a call has not tried, and the number of endpoints.
func (r *router) pick(tried []*pool) (p *pool, count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.pools, func(p *pool) bool { return !slices.Contains(tried, p) })
	return r.pools[max(i, 0)], len(r.pools)
}

// pickForStream returns an endpoint that a stream has not tried in this round, and the new list
// of tried ones. It spreads streams over the nodes that neither get the calls nor lead. If
// avoidsCalled is set, it returns the endpoint of the calls only if there is no other.
func (r *router) pickForStream(tried []*pool, avoidsCalled bool) (*pool, []*pool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	candidates := slices.Clone(r.pools)
	if avoidsCalled && len(candidates) > 1 {
		candidates = candidates[1:]
	}
	isUntried := func(p *pool) bool { return !slices.Contains(tried, p) }
	if !slices.ContainsFunc(candidates, isUntried) {
		tried = nil
	}
	leader := r.leaderEndpoint()
	candidates = narrow(candidates, isUntried)
	candidates = narrow(candidates, func(p *pool) bool { return p != r.pools[0] })
	candidates = narrow(candidates, func(p *pool) bool { return p.endpoint != leader })
	picked := candidates[rand.N(len(candidates))]
	return picked, append(tried, picked)
}

// narrow keeps the preferred pools, unless there are none.
func narrow(pools []*pool, isPreferred func(*pool) bool) []*pool {
	if !slices.ContainsFunc(pools, isPreferred) {
		return pools
	}
	return slices.DeleteFunc(pools, func(p *pool) bool { return !isPreferred(p) })
}

func (r *router) endpointCount() int {
	_, count := r.pick(nil)
	return count
}

// leaderEndpoint returns the last known leader, or "".
func (r *router) leaderEndpoint() string {
	endpoint, _ := r.leader.Load().(string)
	return endpoint
}

// clusterID returns the ID of the cluster in use, or "" if it is unknown.
func (r *router) clusterID() string {
	id, _ := r.cluster.Load().(string)
	return id
}

// replace records that a call began at one endpoint, and was completed by another.
// A failure alone changes nothing, because the other endpoints may be worse.
func (r *router) replace(first, better *pool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first != better && r.pools[0] == first {
		r.move(first.endpoint, len(r.pools)-1)
		r.move(better.endpoint, 0)
	}
}

// learn reads the headers of a response. It returns the ID of the cluster in
// use, and whether the response came from that cluster.
func (r *router) learn(endpoint string, header http.Header) (cluster string, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	cluster = header.Get("Holdfast-Cluster")
	if slices.Contains(r.configured, endpoint) {
		if cluster == "" { // Some proxies strip the header.
			return r.clusterID(), true
		}
		r.vote(endpoint, cluster)
	}
	if cluster != r.clusterID() {
		return "", false
	}
	if list := header.Get("Holdfast-Members"); r.followMembers && list != "" && list != r.membersHeader {
		if members := r.parseMembers(list); r.members != nil || slices.Contains(members, endpoint) {
			r.setMembers(list, members)
		}
	}
	now := r.now()
	r.learnLeader(header.Get("Holdfast-Leader"), now)
	r.refreshAt = now.Add(refreshInterval)
	return cluster, true
}

// isForeign reports whether a response names another cluster than the one in use.
func (r *router) isForeign(header http.Header) bool {
	named, current := header.Get("Holdfast-Cluster"), r.clusterID()
	return named != "" && current != "" && named != current
}

// changeLeader follows a notice from one endpoint, and makes the calls at the former leader hedge.
func (r *router) changeLeader(former, address string, source *pool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Behind a gateway, or under another host name, the former leader may be the node that gets the calls,
	// unless a response has already named the successor.
	i := r.index(former)
	suspect := r.pools[max(i, 0)]
	isNews := r.leaderEndpoint() != parseOrigin(address, "http")
	r.learnLeader(address, r.now())
	if len(r.pools) > 1 && (i >= 0 || isNews && suspect != source) {
		suspect.markAttemptsLate()
	}
}

// learnLeader needs the mutex. The address is "" if the node knows no leader.
func (r *router) learnLeader(address string, now time.Time) {
	if address != r.leaderHeader {
		r.leaderHeader, r.followAt = address, time.Time{}
		r.leader.Store(cmp.Or(parseOrigin(address, "http"), r.leaderEndpoint()))
	}
	// Calling the leader saves a network hop, but its address may be unreachable from here.
	if r.followLeader && r.members != nil && (r.followAt.IsZero() || now.After(r.followAt)) {
		r.followAt = now.Add(5 * time.Minute)
		r.move(parseOrigin(address, "http"), 0)
	}
}

// vote switches to another cluster once most configured endpoints belong to it,
// because a restore creates a new cluster at the same addresses.
func (r *router) vote(endpoint, cluster string) {
	r.votes[endpoint] = cluster
	votes := 0
	for _, vote := range r.votes {
		if vote == cluster {
			votes++
		}
	}
	if current := r.clusterID(); cluster != current && (current == "" || votes*2 > len(r.configured)) {
		r.cluster.Store(cluster)
		r.setMembers("", nil)
	}
}

func (r *router) parseMembers(list string) (members []string) {
	const membersMax = 16
	for address := range strings.SplitSeq(list, ",") {
		endpoint := parseOrigin(address, "http")
		if endpoint != "" && len(members) < membersMax && (!r.needsTLS || !isCleartext(endpoint)) {
			members = append(members, endpoint)
		}
	}
	return members
}

// setMembers adds the new members. It drops former ones, or tries them last if
// they are configured.
func (r *router) setMembers(header string, members []string) {
	for _, endpoint := range members {
		if r.index(endpoint) < 0 {
			r.pools = append(r.pools, r.newPool(endpoint))
		}
	}
	for _, p := range slices.Clone(r.pools) {
		if slices.Contains(r.members, p.endpoint) && !slices.Contains(members, p.endpoint) {
			r.move(p.endpoint, len(r.pools)-1)
			if !slices.Contains(r.configured, p.endpoint) {
				r.pools = r.pools[:len(r.pools)-1]
				p.close()
			}
		}
	}
	r.membersHeader, r.members = header, members
}

func (r *router) index(endpoint string) int {
	return slices.IndexFunc(r.pools, func(p *pool) bool { return p.endpoint == endpoint })
}

func (r *router) move(endpoint string, to int) {
	if i := r.index(endpoint); i >= 0 {
		p := r.pools[i]
		r.pools = slices.Insert(slices.Delete(r.pools, i, i+1), to, p)
	}
}

// hasReplaced reports whether the router has switched from the given cluster to another.
func (r *router) hasReplaced(cluster string) bool {
	return cluster != "" && cluster != r.clusterID()
}

const refreshInterval = 20 * time.Second

// claimRefresh returns true to one caller when the member list is old. That
// caller should make a call of any kind.
func (r *router) claimRefresh() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	isDue := r.members != nil && r.now().After(r.refreshAt)
	if isDue {
		r.refreshAt = r.now().Add(refreshInterval)
	}
	return isDue
}

func (r *router) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.pools {
		p.close()
	}
}
