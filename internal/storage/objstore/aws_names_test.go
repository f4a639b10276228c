package objstore

import "testing"

func TestOlderNameCompletesTheKeyPair(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_SECRET_KEY", "secret")
	sources, err := awsProfile{}.sources(nil)
	if err != nil {
		t.Fatal(err)
	}
	if v, err := sources[0].RetrieveWithCredContext(nil); err != nil || v.AccessKeyID != "id" || v.SecretAccessKey != "secret" {
		t.Errorf("the pair from the environment is not used: %v", err)
	}
}
