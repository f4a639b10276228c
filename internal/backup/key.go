package backup

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"filippo.io/age"

	"github.com/raftsman/raftsman/internal/base/textio"
)

const (
	// proofStanza is the type of an additional stanza in each age header, which other programs
	// skip. Its arguments are the SHA-256 of the object's name and the length of its content. Its
	// body is a MAC of the file key, which in turn authenticates the header and the content.
	proofStanza = "raftsman-v1"

	// age encrypts in chunks, each with a tag. An empty file has one chunk.
	ageChunk = 64 << 10
	ageTag   = 16
)

// Key is an age secret key that encrypts and authenticates objects.
type Key struct {
	identity  age.Identity
	recipient age.Recipient
	public    string
	proofKey  []byte
	names     cipher.Block // hides the checksums in names
	header    int64        // bytes before an object's first chunk
}

// NewKeyFile returns the text of a key file in age-keygen's format, and its public key.
func NewKeyFile() (text, public string, err error) {
	//lint:ignore SA1019 the previous release reads no other kind of key, and so could not restore the backup
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return fmt.Sprintf("# public key: %s\n%s\n", id.Recipient(), id), id.Recipient().String(), nil
}

// ParseKeys returns the keys in a key file: at least one. Its errors never quote the file.
func ParseKeys(file []byte) (keys []*Key, err error) {
	err = errors.New("it has no secret key: raftsman backup keygen or age-keygen makes one")
	for i, line := range strings.Split(string(textio.Lenient(file)), "\n") {
		line, comment, _ := strings.Cut(strings.ToUpper(line), "#")
		if strings.Contains(comment, "AGE-SECRET-KEY-") {
			err = fmt.Errorf("it has no secret key outside the comment in line %d: put the key on a line of its own", i+1)
		}
		switch line = strings.TrimSpace(line); {
		case line == "":
		case strings.HasPrefix(line, "AGE1"), strings.HasPrefix(line, "PUBLIC KEY:"):
			err = errors.New("it has only a public key: backups need the secret key, which begins with AGE-SECRET-KEY-")
		case strings.HasPrefix(line, "AGE-ENCRYPTION.ORG/"), strings.HasPrefix(line, "-----BEGIN AGE"):
			return nil, errors.New("it is itself encrypted: decrypt it with age --decrypt first")
		case strings.ContainsRune(line, 0):
			return nil, errors.New("it is binary data, or UTF-16 without a byte order mark: save it as UTF-8")
		default:
			key, err := parseKey(line)
			if err != nil {
				return nil, fmt.Errorf("line %d is not a complete age secret key (AGE-SECRET-KEY-...): check the copy; SSH and plugin keys are not supported", i+1)
			}
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, err
	}
	return keys, nil
}

func parseKey(secret string) (k *Key, err error) {
	if id, err := age.ParseX25519Identity(secret); err == nil {
		k = &Key{identity: id, recipient: id.Recipient(), public: id.Recipient().String()}
	} else if id, err := age.ParseHybridIdentity(secret); err == nil {
		k = &Key{identity: id, recipient: id.Recipient(), public: id.Recipient().String()}
	} else {
		return nil, err
	}
	k.proofKey = mac([]byte(secret), []byte("raftsman backup proof"))
	if k.names, err = aes.NewCipher(mac([]byte(secret), []byte("raftsman backup names"))); err != nil {
		return nil, err
	}
	empty, err := k.encrypt("", nil)
	k.header = int64(len(empty)) - ageTag
	return k, err
}

func mac(key, message []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(message)
	return h.Sum(nil)
}

func (k *Key) encryptedSize(plain int64) int64 {
	return k.header + plain + ageTag*max((plain+ageChunk-1)/ageChunk, 1)
}

func (k *Key) plainSize(encrypted int64) int64 {
	body := encrypted - k.header
	return max(body-ageTag*((body+ageChunk+ageTag-1)/(ageChunk+ageTag)), 0)
}

// proof writes or reads the proofStanza of one object.
type proof struct {
	key  *Key
	args []string // after Unwrap, nil unless the stanza is valid
}

// Wrap implements age.Recipient.
func (p *proof) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	stanzas, err := p.key.recipient.Wrap(fileKey)
	return append(stanzas, &age.Stanza{Type: proofStanza, Args: p.args, Body: mac(p.key.proofKey, fileKey)}), err
}

// Unwrap implements age.Identity.
func (p *proof) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	fileKey, err := p.key.identity.Unwrap(stanzas)
	want := mac(p.key.proofKey, fileKey)
	if i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == proofStanza && hmac.Equal(s.Body, want) }); i >= 0 {
		p.args = stanzas[i].Args
	}
	return fileKey, err
}

// encrypt returns an age file that decrypt accepts only under the same name.
func (k *Key) encrypt(name string, data []byte) ([]byte, error) {
	out := bytes.NewBuffer(make([]byte, 0, k.encryptedSize(int64(len(data)))))
	w, err := age.Encrypt(out, &proof{k, []string{sum([]byte(name)), fmt.Sprintf("%012d", len(data))}})
	if err != nil {
		return nil, err
	}
	_, err = w.Write(data)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

// decrypt returns an object's whole content, or what is wrong with the object.
func (k *Key) decrypt(name string, file []byte) ([]byte, error) {
	p, have := proof{key: k}, int64(len(file))
	r, err := age.Decrypt(bytes.NewReader(file), &p)
	switch {
	case err != nil && have < k.header:
		return nil, fmt.Errorf("it is truncated to %d bytes", have)
	case err != nil:
		return nil, errors.New("its encryption header was changed, or it was not encrypted with this location's key")
	case len(p.args) != 2:
		return nil, errors.New("it was written without the secret key, and may be forged")
	case p.args[0] != sum([]byte(name)):
		return nil, errors.New("it was written under another name: objects were swapped or renamed")
	}
	size, _ := strconv.ParseUint(p.args[1], 10, 62) // encrypt has written it
	if want := k.encryptedSize(int64(size)); have < want {
		return nil, fmt.Errorf("it is truncated to %d of %d bytes", have, want)
	}
	out := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
	if _, err := io.Copy(out, r); err != nil {
		return nil, errors.New("its content was changed after it was encrypted")
	}
	return out.Bytes(), nil
}
