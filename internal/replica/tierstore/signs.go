package tierstore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

const (
	// ownSigns is how many of its signs a cluster remembers.
	ownSigns     = 16
	maxSignBytes = 512
	maxListed    = 100_000
	replySuffix  = ".reply"
)

// A signObject is a sign in the store. Each write of a sign has another name.
type signObject struct {
	cluster.StoreSign
	name  string // below the prefix of signs
	reply bool   // its cluster has stopped deleting
}

var signName = regexp.MustCompile(`^([0-9]{1,18})-([0-9a-f]{16})-[0-9a-f]{16}(\.reply)?$`)

func newToken() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// newSignName returns an unused name for the newest sign.
func newSignName(signs cluster.StoreSigns) string {
	name := fmt.Sprintf("%d-%s-%s", signs.Newest().Number, signs.Newest().Token, newToken())
	if signs.Foreign != "" {
		name += replySuffix
	}
	return name
}

func parseSign(name string) (signObject, bool) {
	m := signName.FindStringSubmatch(name)
	if m == nil {
		return signObject{}, false
	}
	number, _ := strconv.ParseInt(m[1], 10, 64) // 18 digits fit
	return signObject{cluster.StoreSign{Number: number, Token: m[2]}, name, m[3] != ""}, true
}

// A listing holds signs of a store.
type listing []signObject

func (s *Service) signPrefix() string { return tiering.TopicPrefix(s.opts.ClusterID, tiering.SignsDir) }

func (s *Service) listSigns(ctx context.Context) (l listing, err error) {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	err = s.opts.Objects.List(ctx, s.signPrefix(), func(name string, _ int64) error {
		if o, ok := parseSign(strings.TrimPrefix(name, s.signPrefix())); ok {
			l = append(l, o)
		}
		if len(l) > maxListed {
			return fmt.Errorf("there are more than %d signs", maxListed)
		}
		return nil
	})
	if err != nil { // not wrapped: it must not pass for a lost segment
		return nil, fmt.Errorf("list %s in %s: %v", s.signPrefix(), s.opts.Objects, err)
	}
	return l, nil
}

func (l listing) has(name string) bool {
	return slices.ContainsFunc(l, func(o signObject) bool { return o.name == name })
}

// split separates the signs that a cluster knows from the others.
func (l listing) split(signs cluster.StoreSigns) (own, foreign listing) {
	for _, o := range l {
		if o.Number <= signs.Floor || slices.Contains(signs.Own, o.StoreSign) {
			own = append(own, o)
		} else {
			foreign = append(foreign, o)
		}
	}
	return own, foreign
}

// nextSigns returns the state with a new sign, if renew is set or the listing or a claim calls for one.
func nextSigns(signs cluster.StoreSigns, claim string, l listing, renew bool) (_ cluster.StoreSigns, changed bool) {
	newest := signs.Newest().Number
	highest := newest
	for _, o := range l {
		highest = max(highest, o.Number)
	}
	switch _, foreign := l.split(signs); {
	case signs.Foreign != "" && signs.Foreign == claim:
		signs = cluster.StoreSigns{Floor: highest, Claimed: claim, ModRevision: signs.ModRevision}
	case signs.Foreign == "" && len(foreign) > 0:
		signs.Foreign = foreign[0].Token
	case slices.ContainsFunc(foreign, func(o signObject) bool { return !o.reply && o.Number >= newest }):
		// The other cluster is about to delete, and may have dismissed all of this one's signs.
	case !renew:
		return signs, false
	}
	signs.Own = append(slices.Clone(signs.Own), cluster.StoreSign{Number: highest + 1, Token: newToken()})
	if len(signs.Own) > ownSigns {
		signs.Floor, signs.Own = signs.Own[0].Number, signs.Own[1:]
	}
	signs.Object, signs.Full = "", false
	return signs, true
}
