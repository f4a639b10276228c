package backup

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestDoubtsAboutTheNewestBackup(t *testing.T) {
	type change func(*Manifest)
	backup := func(id, topics string, changes ...change) *Manifest {
		m := &Manifest{ID: id, ClusterID: "old", Groups: []Group{{Group: "billing"}}}
		for name := range strings.FieldsSeq(topics) {
			m.Topics = append(m.Topics, Topic{Name: name, ID: name, Partitions: []Partition{{End: 10}}})
		}
		for _, change := range changes {
			change(m)
		}
		return m
	}
	onlyA := func(m *Manifest) { m.Selection = []string{"a*"} }
	newCluster := func(m *Manifest) { m.ClusterID = "new" }
	gapInA := func(m *Manifest) { m.Gaps = []Gap{{Topic: "a", Next: 5}} }
	emptiedA := func(m *Manifest) { m.Topics[0].Partitions[0].End = 0 }
	noGroups := func(m *Manifest) { m.NoGroups = true }
	noCoordinator := func(m *Manifest) { m.Missing = []Missing{{Topic: "__consumer_offsets"}} }
	notAtomic := func(m *Manifest) { m.Atomicity = &Atomicity{Reason: "a failover"} }
	secured := func(m *Manifest) { m.Security = json.RawMessage("{}") }
	f := func(want Wanted, doubts string, newestFirst ...*Manifest) {
		t.Helper()
		if got := strings.Join(want.doubts(newestFirst[0], newestFirst[1:]), "; "); got != doubts {
			t.Errorf("got %q, want %q", got, doubts)
		}
	}
	all, a, b := Wanted{}, Wanted{Topics: []string{"a"}}, Wanted{Topics: []string{"b"}}
	full := backup("1", "a b")

	f(all, "", backup("2", "a b"), full)
	f(all, "", backup("2", "a", onlyA))
	f(all, "", backup("2", "a b"), backup("1", "a", onlyA))
	f(all, "--id 1 also has b", backup("3", "a", onlyA), backup("2", "a", onlyA), full)
	f(a, "", backup("2", "a", onlyA), full)
	f(b, "--id 1 also has b", backup("2", "a", onlyA), full)

	f(all, "", backup("2", "a"), full) // b was deleted
	f(b, "--id 1 also has b", backup("2", "a"), full)
	f(all, "--id 1 also has a, b", backup("2", ""), full)
	f(all, "--id 1 has higher offsets of a, from before a deletion or a recovery", backup("2", "a b", emptiedA), full)

	trimmedA := func(m *Manifest) { m.Topics[0].Partitions[0].Start = 10 }
	f(all, "", backup("2", "a-repartition", trimmedA), backup("1", "a-repartition"))
	shortenedA := func(m *Manifest) { m.Topics[0].Partitions[0].Start = 9 }
	anotherA := func(m *Manifest) { m.Topics[0].ID = "another" }
	onDay := func(day int) change {
		return func(m *Manifest) { m.Created = m.Created.Add(time.Duration(day) * 24 * time.Hour) }
	}
	forEver := func(m *Manifest) { m.Topics[0].Config = map[string]string{"retention.ms": "-1"} }
	const vanishedA = "--id 1 has records of a from before a trim or a deletion"
	f(all, vanishedA, backup("2", "a b", trimmedA), full)
	f(a, vanishedA, backup("3", "a b", trimmedA), backup("2", "a b", trimmedA), full)
	f(all, vanishedA, backup("3", "a b", anotherA), backup("2", "a b", anotherA), full)
	f(a, vanishedA, backup("3", "b"), backup("2", "b"), full)
	f(b, "", backup("2", "a b", trimmedA), full)
	f(all, "", backup("2", "a b", shortenedA), full)
	f(all, "", backup("3", "a b", trimmedA, onDay(8)), backup("2", "a b", onDay(7)), full) // it has expired
	f(all, vanishedA, backup("2", "a b", trimmedA, onDay(8)), backup("1", "a b", forEver))

	const otherCluster = "--id 1 is of cluster old, and the newest of cluster new"
	f(all, otherCluster, backup("2", "", newCluster), full)
	f(all, otherCluster, backup("3", "a b", newCluster), backup("2", "a b", newCluster), full)
	f(b, "", backup("2", "b", newCluster), backup("1", "a"))

	f(all, "it lacks records of a", backup("1", "a b", gapInA))
	f(all, "it lacks records of a; --id 1 is older, and whole", backup("3", "a b", gapInA), backup("2", "a b", gapInA), full)
	f(b, "", backup("2", "a b", gapInA), full)
	f(b, "it lacks records of __consumer_offsets", backup("1", "a b", noCoordinator))

	f(all, "--id 1 also has group offsets", backup("2", "a b", noGroups), full)
	f(Wanted{NoGroups: true}, "", backup("2", "a b", noGroups), full)

	f(all, "--id 1 is atomic, and the newest may have a part of a transaction", backup("2", "a b", notAtomic), full)
	f(all, "", backup("2", "a b", notAtomic), backup("1", "a b", notAtomic))

	security, fullySecured := Wanted{Security: true}, backup("1", "a b", secured)
	f(security, "", backup("2", "a", onlyA, gapInA, secured), fullySecured)
	f(security, "--id 1 has the security state of cluster old", backup("2", "a b"), fullySecured)
	f(security, "--id 1 has the security state of cluster old", backup("2", "", newCluster, secured), fullySecured)
}

func TestVerifySkipsWhatALaterBackupCovers(t *testing.T) {
	a := Topic{Name: "a", ID: "a"}
	oneOff := &Manifest{ID: "1", Selection: []string{"a"}, Topics: []Topic{a}, Gaps: []Gap{{Topic: "a", Next: 5}}}
	f := func(want string, later Manifest) {
		t.Helper()
		later.ID = "2"
		later.Completed = time.Now()
		if got := strings.Join(uncovered([]*Manifest{&later, oneOff}), " "); got != want {
			t.Errorf("with %+v: got %q, want %q", later, got, want)
		}
	}
	f("2", Manifest{Topics: []Topic{a}})
	f("2", Manifest{Topics: []Topic{a}, Selection: []string{"a", "b"}})
	f("2 1", Manifest{Topics: []Topic{{Name: "a", ID: "another"}}})
	f("2 1", Manifest{Topics: []Topic{a}, Gaps: oneOff.Gaps})
	f("2 1", Manifest{Topics: []Topic{a}, NoGroups: true})
	f("2 1", Manifest{Topics: []Topic{a}, ClusterID: "another"})
}
