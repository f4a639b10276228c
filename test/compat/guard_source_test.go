//go:build compat

package compat

import (
	"testing"
)

const (
	fieldRemedy  = "Restore the field with its name and type; a new name can be added beside it."
	metricRemedy = "Keep exporting the metric with its type and labels; a new name can be exported beside it."
	keyRemedy    = "Keep reading and writing the key and its fields; new data can go in a new key or field."
)

func TestExportedAPI(t *testing.T) {
	eachSource(t, func(t *testing.T, release, current *version) {
		changes, names := IncompatibleChanges(release.source(t), current.source(t))
		requireAtLeast(t, release, 150, names, "exported names")
		reportLost(t, release, changes, "Restore the declaration, as an alias or a wrapper if it has moved.")
	})
}

func TestProtoSchema(t *testing.T) {
	extract := func(s *Source) (Facts, error) {
		files, err := s.Descriptors()
		return ProtoFacts(files), err
	}
	compareSources(t, extract, 150, "procedures, fields and enum values", "Restore it in the .proto file and run `make proto`.")
}

func TestDeclaredJSON(t *testing.T) {
	eachSource(t, func(t *testing.T, release, current *version) {
		released := release.source(t).Documents()
		requireAtLeast(t, release, 120, len(released), "JSON objects")
		fields := 0
		for _, d := range released {
			fields += len(d.Fields)
		}
		requireAtLeast(t, release, 700, fields, "top-level fields")
		reportLost(t, release, LostFields(released, current.source(t).Documents()), fieldRemedy)
	})
}

func TestDeclaredMetrics(t *testing.T) {
	compareSources(t, (*Source).Metrics, 200, "metric names, types and labels", metricRemedy)
}

func TestDeclaredEtcdKeys(t *testing.T) {
	compareSources(t, func(s *Source) (Facts, error) { return s.EtcdKeys(), nil }, 15, "key templates", keyRemedy)
}

// TestEnvironmentVariables covers the variables that are not derived from a flag's name.
func TestEnvironmentVariables(t *testing.T) {
	compareArguments(t, "environment variable", 8, "os.Getenv", "os.LookupEnv")
}

func TestQueryParameters(t *testing.T) {
	compareArguments(t, "query parameter", 5, "(net/url.Values).Get", "(net/url.Values).Has", "(*net/http.Request).FormValue")
}

func compareArguments(t *testing.T, what string, least int, functions ...string) {
	extract := func(s *Source) (Facts, error) {
		facts := Facts{}
		for _, name := range s.Arguments(functions...) {
			facts.Add("%s %s", what, name)
		}
		return facts, nil
	}
	compareSources(t, extract, least, what+"s", "Keep reading the old name beside the new one.")
}

func compareSources(t *testing.T, extract func(*Source) (Facts, error), least int, what, remedy string) {
	eachSource(t, func(t *testing.T, release, current *version) {
		released, err := extract(release.source(t))
		if err != nil {
			t.Fatalf("release %s: %v", release.name, err)
		}
		requireAtLeast(t, release, least, len(released), what)
		now, err := extract(current.source(t))
		if err != nil {
			t.Error(err)
		}
		reportLost(t, release, Lost(released, now), remedy)
	})
}
