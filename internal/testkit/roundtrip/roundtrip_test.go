package roundtrip

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

type recorder struct {
	testing.TB
	text string
}

func (r *recorder) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) }

type inner struct {
	N    int64
	A, B bool
	At   time.Time
}

type outer struct {
	List   []inner
	ByName map[string]*inner
	hidden string
}

func TestLostFieldsAreReported(t *testing.T) {
	f := func(want string, damage func(*outer), notStored ...string) {
		t.Helper()
		r := &recorder{TB: t}
		Check(r, func(v *outer) (outer, error) {
			loaded, err := ThroughJSON(v)
			if v.hidden == "" && notStored == nil {
				t.Error("an unexported field is not filled")
			}
			damage(&loaded)
			return loaded, err
		}, notStored...)
		if !strings.Contains(r.text, want) || (want == "") != (r.text == "") {
			t.Errorf("the report is %q, want %q", r.text, want)
		}
	}
	const hidden = "outer: hidden"
	intact := func(*outer) {}
	f("", intact, hidden)
	f(".hidden: ", intact)
	f("no field outer.gone", intact, "outer: hidden gone")
	f(".List[1].N: ", func(v *outer) { v.List = v.List[:1] }, hidden)
	f(".List[2].N: ", func(v *outer) { v.List = append(v.List, inner{}) }, hidden)
	f(".List[0].N: ", func(v *outer) { v.List[0].N = int64(int32(v.List[0].N)) }, hidden)
	f(".List[0].N: ", func(v *outer) { v.List[0].N = v.List[1].N }, hidden)
	f(".List[0].A: ", func(v *outer) { v.List[0].A = v.List[0].B }, hidden)
	f(".ByName[", func(v *outer) { Each(&v.ByName, func(at *time.Time) { *at = time.Time{} }) }, hidden)
	f("", func(v *outer) { Each(v, func(x *inner) { x.N = 0 }) }, hidden, "inner: N")
}

func TestImpossibleTripsAreReported(t *testing.T) {
	r := &recorder{TB: t}
	JSON[struct{ F func() }](r)
	Check(r, func(n *int) (int, error) { return *n, errors.New("refused") })
	for _, want := range []string{".F is of kind func", "refused"} {
		if !strings.Contains(r.text, want) {
			t.Errorf("the report is %q, want %q", r.text, want)
		}
	}
}

func TestRecursiveTypesEnd(t *testing.T) {
	type list struct{ Next *list }
	Check(t, func(l *list) (list, error) {
		if l.Next.Next == nil || l.Next.Next.Next != nil {
			t.Error("the list does not have three elements")
		}
		return ThroughJSON(l)
	})
}

func TestUnsetFieldsAreReported(t *testing.T) {
	f := func(want string, root any, notStored ...string) {
		t.Helper()
		if got := strings.Join(Unset(root, notStored...), " "); got != want {
			t.Errorf("%+v has the unset fields %q, want %q", root, got, want)
		}
	}
	full := inner{N: 1, A: true, B: true, At: time.Unix(1, 0)}
	f("", &full)
	f("inner.At inner.B", &inner{N: 1, A: true})
	f("", &[]inner{{}, full})
	f("[]int", &[]int{})
	f("outer.ByName outer.hidden", &outer{List: []inner{full}, ByName: map[string]*inner{}})
	f("inner.A inner.At inner.B", &outer{ByName: map[string]*inner{"a": {N: 1}}}, "outer: List hidden")
}
