package auth_test

import (
	"bytes"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func newUser(t *testing.T) auth.User {
	t.Helper()
	u, err := auth.NewUser("secret")
	if err != nil || u.Validate() != nil {
		t.Fatal(err, u.Validate())
	}
	return u
}

// Anybody can ask for the salt of an unknown user.
func TestDecoysRevealNothing(t *testing.T) {
	admin := newUser(t)
	salt := func(u auth.User, name string) []byte {
		v, known := auth.NewPolicy(map[string]auth.User{"admin": u, "bob": newUser(t)}, nil, nil).Verifier(name, auth.ScramSHA256)
		if real := u.SCRAM[auth.ScramSHA256]; known || len(v.Salt) != len(real.Salt) || v.Iterations != real.Iterations {
			t.Fatalf("the decoy differs from a user: %+v", v)
		}
		return v.Salt
	}
	want := salt(admin, "nobody")
	if bytes.Equal(want, salt(admin, "another")) {
		t.Error("unknown users share a salt")
	}
	if !bytes.Equal(want, salt(auth.User{SCRAM: newUser(t).SCRAM, DecoyKey: admin.DecoyKey}, "nobody")) {
		t.Error("the salt depends on a password")
	}
	if bytes.Equal(want, salt(auth.User{SCRAM: admin.SCRAM, DecoyKey: "another"}, "nobody")) {
		t.Error("the salt depends on no secret")
	}
}

func TestInvalidUsers(t *testing.T) {
	good := newUser(t).SCRAM[auth.ScramSHA256]
	weak, unsalted := good, good
	weak.Iterations, unsalted.Salt = auth.MinIterations-1, nil
	for _, scram := range []map[string]auth.Verifier{
		nil, {"SCRAM-SHA-1": good}, {auth.ScramSHA512: good}, {auth.ScramSHA256: weak}, {auth.ScramSHA256: unsalted},
	} {
		if (auth.User{SCRAM: scram}).Validate() == nil {
			t.Errorf("%v is valid", scram)
		}
	}
	for _, name := range []string{"", "*", "ANONYMOUS", "a\nb", "\xff"} {
		if auth.CheckUserName(name) == nil {
			t.Errorf("the name %q is valid", name)
		}
	}
}
