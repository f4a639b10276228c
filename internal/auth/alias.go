package auth

import "encoding/json"

// callerJSON keeps a Caller's alias in "principal", where nodes of release 0.2.0 expect that spelling.
type callerJSON struct {
	callerFields
	KafkaPrincipal string `json:"kafka_principal,omitempty"`
}

// callerFields is Caller without its methods.
type callerFields Caller

// MarshalJSON implements json.Marshaler.
func (c Caller) MarshalJSON() ([]byte, error) {
	j := callerJSON{callerFields: callerFields(c)}
	if c.Alias != "" {
		j.Principal, j.KafkaPrincipal = c.Alias, c.Principal
	}
	return json.Marshal(j)
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Caller) UnmarshalJSON(text []byte) error {
	var j callerJSON
	err := json.Unmarshal(text, &j)
	if *c = Caller(j.callerFields); j.KafkaPrincipal != "" {
		c.Principal, c.Alias = j.KafkaPrincipal, j.Principal
	}
	return err
}

// Is reports whether a principal names the caller, in either spelling.
func (c *Caller) Is(principal string) bool {
	return principal == c.Principal || c.Alias != "" && principal == c.Alias
}
