package access

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"io"
	"strings"
)

// A packed token is packedMark, and the base64 of a zlib stream of HEADER.SIGNATURE.CLAIMS. The claims are plain
// JSON there, because base64 hides what repeats.
const packedMark = "~"

// maxToken bounds a token in a cookie. Its groups must fit into HeaderCaller.
const maxToken = 30 << 10

// pack compresses a token. What it has in common with another token takes no room, and unpack needs the same one.
func pack(token, other string) string {
	var packed bytes.Buffer
	w, _ := zlib.NewWriterLevelDict(&packed, zlib.BestCompression, withPlainClaims(other)) // the level is valid
	_, _ = w.Write(withPlainClaims(token))                                                 // a buffer takes everything
	_ = w.Close()
	return packedMark + base64.RawURLEncoding.EncodeToString(packed.Bytes())
}

func withPlainClaims(token string) []byte {
	header, rest, _ := strings.Cut(token, ".")
	payload, signature, _ := strings.Cut(rest, ".")
	claims, _ := base64.RawURLEncoding.DecodeString(payload) // or the unpacked token is refused
	return append([]byte(header+"."+signature+"."), claims...)
}

// unpack reverses pack. It returns a value without packedMark as it is, and "" for a corrupt one.
func unpack(value, other string) string {
	encoded, isPacked := strings.CutPrefix(value, packedMark)
	if !isPacked {
		return value
	}
	r, err := zlib.NewReaderDict(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(encoded)), withPlainClaims(other))
	if err != nil {
		return ""
	}
	text, err := io.ReadAll(io.LimitReader(r, maxToken+1))
	parts := strings.SplitN(string(text), ".", 3)
	if err != nil || len(text) > maxToken || len(parts) < 3 {
		return ""
	}
	return parts[0] + "." + base64.RawURLEncoding.EncodeToString([]byte(parts[2])) + "." + parts[1]
}
