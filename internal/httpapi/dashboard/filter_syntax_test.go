package dashboard

import "testing"

func TestConditionsOfOtherLanguagesAreRefused(t *testing.T) {
	for _, text := range []string{"status=paid or open", "status=paid and refund", "status=!paid", "total=5..500", "day>-15m", "day>01/05/2027"} {
		if _, err := parseConditions(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
	for _, text := range []string{`name="Smith and Sons"`, "city=Andorra la Vella", "total>-15", "took>15m", "day=01/05/2027"} {
		if _, err := parseConditions(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}
