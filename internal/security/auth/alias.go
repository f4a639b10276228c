package auth

// Swapped returns the caller with Principal and Alias exchanged, if it has both. A caller is passed
// to another node in this form, which 0.5.0 sends and expects.
func (c Caller) Swapped() Caller {
	if c.Alias != "" {
		c.Principal, c.Alias = c.Alias, c.Principal
	}
	return c
}

// Is reports whether a principal names the caller, in either spelling.
func (c *Caller) Is(principal string) bool {
	return principal == c.Principal || c.Alias != "" && principal == c.Alias
}
