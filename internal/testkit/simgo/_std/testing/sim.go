package testing

// Tests returns the tests that Run will run. The caller may replace their functions.
func (m *M) Tests() []InternalTest { return m.tests }
