package sasl

import "strings"

// ParsePlain reads the message of RFC 4616.
func ParsePlain(message []byte) (user, password string, err error) {
	parts := strings.SplitN(string(message), "\x00", 4)
	switch {
	case len(parts) != 3 || parts[1] == "" || parts[2] == "":
		return "", "", ErrMalformed
	case parts[0] != "" && parts[0] != parts[1]:
		return "", "", ErrAuthorization
	}
	return parts[1], parts[2], nil
}

// ParseBearer reads the first message of RFC 7628. Extensions are ignored.
func ParseBearer(message []byte) (authzid, token string, err error) {
	authzid, rest, err := splitGS2(string(message))
	if err != nil || !strings.HasPrefix(rest, "\x01") || !strings.HasSuffix(rest, "\x01\x01") {
		return "", "", ErrMalformed
	}
	for pair := range strings.SplitSeq(rest, "\x01") {
		if value, ok := strings.CutPrefix(pair, "auth="); ok {
			scheme, token, _ := strings.Cut(value, " ")
			if token = strings.TrimLeft(token, " "); strings.EqualFold(scheme, "Bearer") && token != "" {
				return authzid, token, nil
			}
			break
		}
	}
	return "", "", ErrMalformed
}
