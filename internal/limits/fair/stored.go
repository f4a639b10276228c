package fair

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// crowdAllowances is how many allowances the owners with one client id, or at one address, have together.
	crowdAllowances = 3
	// maxCreators bounds the owners, and again the client ids and addresses, that Creators remembers.
	maxCreators = 1024
)

// Creators remembers, in bounded memory, how much of a stored resource each owner has created through this
// process. Stored state does not say whose it is, so nothing is given back: an amount halves with each
// Resource.HalfLife instead, unless it has caused a refusal meanwhile. So an owner that keeps trying stays large.
//
// It is safe for concurrent use.
type Creators struct {
	halfLife time.Duration
	stats    func() Stats

	mu     sync.Mutex
	owners map[Identity]*created
	crowds map[tallyKey]*created
	aged   time.Time
	most   int64 // no amount is larger
}

// created is what an owner, a client id or an address has created.
type created struct {
	total int64
	// allowed is the part of total that was within its owners' allowances. So one large owner does not take
	// the reserve from others at its address, or with its client id.
	allowed int64
	refused bool // since it last aged
}

// NewStored adds a stored resource to the table's pools. Its pool has no holds, and reports what stats returns
// and what the Creators remember. stats must not block.
func (t *Table) NewStored(r *Resource, stats func() Stats) *Creators {
	c := &Creators{halfLife: r.HalfLife, stats: stats, aged: time.Now()}
	c.owners = make(map[Identity]*created)
	c.crowds = make(map[tallyKey]*created)
	p := t.NewPool(r, stats().Size)
	p.creators = c
	return c
}

func creatorOf(id Identity) Identity {
	id.ClientID = id.ClientID[:min(len(id.ClientID), MaxClientID)]
	return id.Owner()
}

func crowdsOf(owner Identity) []tallyKey {
	if owner.User != "" {
		return nil
	}
	return tallyKeys(owner)
}

// Count notes that a client has created n more. allowance is the most that counts as little.
func (c *Creators) Count(id Identity, n, allowance int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshLocked()
	c.countLocked(creatorOf(id), n, allowance)
}

// CountIfLittle is Count if the client's owner stays within the allowance, and its client id and address
// within theirs. Otherwise it returns false.
func (c *Creators) CountIfLittle(id Identity, n, allowance int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshLocked()
	owner := creatorOf(id)
	if n > allowance {
		return false
	}
	if own := c.owners[owner]; own != nil && own.total+n > allowance {
		own.refused = true
		return false
	}
	for _, key := range crowdsOf(owner) {
		if crowd := c.crowds[key]; crowd != nil && crowd.allowed+n > crowdAllowances*allowance {
			crowd.refused = true
			return false
		}
	}
	c.countLocked(owner, n, allowance)
	return true
}

func (c *Creators) countLocked(owner Identity, n, allowance int64) {
	owner.ClientID = strings.Clone(owner.ClientID) // not the whole of a long one
	own := entry(c.owners, owner)
	allowed := min(n, max(allowance-own.total, 0))
	own.total += n
	c.most = max(c.most, own.total)
	for _, key := range crowdsOf(owner) {
		crowd := entry(c.crowds, key)
		crowd.total += n
		crowd.allowed += allowed
		c.most = max(c.most, crowd.total)
	}
}

// entry finds or adds a key. A full map first forgets its smaller half.
func entry[K comparable](all map[K]*created, key K) *created {
	if found := all[key]; found != nil {
		return found
	}
	if len(all) >= maxCreators {
		bySize := slices.SortedFunc(maps.Keys(all), func(a, b K) int { return cmp.Compare(all[a].total, all[b].total) })
		for _, small := range bySize[:maxCreators/2] {
			delete(all, small)
		}
	}
	all[key] = new(created)
	return all[key]
}

// refreshLocked ages the amounts, and cuts those that far exceed all that is left after deletions.
func (c *Creators) refreshLocked() {
	if lives := time.Since(c.aged) / c.halfLife; lives > 0 {
		c.aged = c.aged.Add(lives * c.halfLife)
		c.eachLocked(func(e *created) { e.age(int(lives)) })
	}
	if used := max(c.stats().Used, 0); used < c.most/2 {
		c.most = used
		c.eachLocked(func(e *created) {
			e.total = min(e.total, used)
			e.allowed = min(e.allowed, used)
		})
	}
}

func (e *created) age(lives int) {
	if e.refused {
		lives--
	}
	e.refused = false
	e.total >>= lives
	e.allowed >>= lives
}

// eachLocked changes all amounts, and forgets those of which nothing is left.
func (c *Creators) eachLocked(change func(*created)) {
	gone := func(e *created) bool {
		change(e)
		return e.total == 0
	}
	maps.DeleteFunc(c.owners, func(_ Identity, e *created) bool { return gone(e) })
	maps.DeleteFunc(c.crowds, func(_ tallyKey, e *created) bool { return gone(e) })
}

// Of returns what a client's owner has recently created.
func (c *Creators) Of(id Identity) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshLocked()
	if own := c.owners[creatorOf(id)]; own != nil {
		return own.total
	}
	return 0
}

// Largest is as Pool.Largest.
func (c *Creators) Largest() (largest Identity, amount int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshLocked()
	for owner, e := range c.owners {
		if e.total > amount {
			largest, amount = owner, e.total
		}
	}
	toBeat := 2 * amount
	for key, e := range c.crowds {
		if e.total > toBeat {
			largest = Identity{ClientID: key.clientID, Host: key.host}
			amount = e.total
			toBeat = e.total
		}
	}
	return largest, amount
}
