package auth

import "time"

// Logout withdraws a token before it expires.
type Logout struct {
	Principal string    `json:"principal"`
	Expires   time.Time `json:"expires"` // of the token
}
