package remote

import "testing"

func FuzzParseName(f *testing.F) {
	f.Add(int64(0), uint64(1), "")
	f.Add(int64(1<<63-1), uint64(1<<64-1), "1-1.log")
	f.Add(int64(89), uint64(0xb), Name{8, 9}.Log()+".tmp")
	f.Fuzz(func(t *testing.T, base int64, id uint64, other string) {
		want := Name{max(base, 0), max(id, 1)}
		for _, object := range []string{want.Log(), want.Index()} {
			if got, ok := ParseName(object); !ok || got != want {
				t.Errorf("%s gives %v, %v", object, got, ok)
			}
		}
		if n, ok := ParseName(other); ok && other != n.Log() && other != n.Index() {
			t.Errorf("%q gives %v", other, n)
		}
	})
}
