package tierstore

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func objectOf(signs cluster.StoreSigns) signObject {
	o, _ := parseSign(newSignName(signs))
	return o
}

// No sign is ever deleted here, as in a locked bucket or in the union of all copies of a store.
func TestClonesOfAnyAgeAreForeign(t *testing.T) {
	var original cluster.StoreSigns
	var copies []cluster.StoreSigns
	var store listing
	for range 3 * ownSigns {
		copies = append(copies, original)
		original, _ = nextSigns(original, "", store, true)
		store = append(store, objectOf(original))
	}
	expect.That(original.Foreign, len(original.Own)).Is(t, "", ownSigns)
	for _, clone := range append(copies, original) {
		original, store := original, store
		look := func(signs *cluster.StoreSigns, claim string, renew bool) (changed bool) {
			if *signs, changed = nextSigns(*signs, claim, store, renew); changed {
				store = append(store, objectOf(*signs))
			}
			return changed
		}
		look(&clone, "", true)
		look(&original, "", false)
		look(&clone, "", false)
		first := clone.Foreign
		expect.That(first != "", original.Foreign != "", look(&original, "wrong", false), look(&clone, "", false)).Is(t, true, true, false, false)

		expect.That(look(&clone, first, false), look(&clone, first, false)).Is(t, true, false)
		expect.That(clone.Foreign).Is(t, "")
		expect.That(look(&original, "", false), look(&clone, first, false), look(&clone, first, false)).Is(t, true, true, false)
		expect.That(clone.Foreign != "").Is(t, true)
	}
}

func FuzzParseSign(f *testing.F) {
	f.Add("7-0123456789abcdef-0123456789abcdef.reply")
	f.Add("9223372036854775807-0123456789abcdef-0123456789abcdef")
	f.Add("notes.txt")
	f.Fuzz(func(t *testing.T, name string) {
		if o, ok := parseSign(name); ok {
			again, _ := parseSign(fmt.Sprintf("%d-%s-%[2]s", o.Number, o.Token))
			expect.That(again.StoreSign, o.Number+1 > 0).Is(t, o.StoreSign, true)
		}
	})
}
