package admin

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"reflect"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/shared/access"
)

// key is a token that is in force.
type key struct {
	hash   [sha256.Size]byte // comparing hashes hides the length of the secret
	grant  access.Grant
	valid  context.Context // ends when the token is removed or changed
	revoke context.CancelFunc
}

// keyring holds the tokens of one configuration. It does not change.
type keyring struct {
	named []access.Token
	keys  []*key
	// open is set under ExternalAuth without a token. The only key then stands for every request.
	open bool
	// advice is the answer to a request without a valid token.
	advice string
}

// newKeyring keeps the keys of previous that are unchanged, so that their requests go on.
func newKeyring(main string, named []access.Token, previous []*key) *keyring {
	ring := &keyring{named: named, open: main == "" && len(named) == 0}
	add := func(secret string, grant access.Grant) {
		k := &key{hash: sha256.Sum256([]byte(secret)), grant: grant}
		i := slices.IndexFunc(previous, func(old *key) bool { return old.hash == k.hash && reflect.DeepEqual(old.grant, grant) })
		if i >= 0 {
			k = previous[i]
		} else {
			k.valid, k.revoke = context.WithCancel(context.Background())
		}
		ring.keys = append(ring.keys, k)
	}
	switch {
	case ring.open:
		add("", access.Full(""))
	case main != "":
		add(main, access.Full(access.MainName))
	}
	for _, token := range named {
		add(strings.TrimSpace(token.Secret), token.Grant) // a mounted secret often ends in a newline
	}
	return ring
}

// find returns the key of a secret, or nil. Its time does not depend on how much of a secret matches.
func (r *keyring) find(secret string) (found *key) {
	if r.open {
		return r.keys[0]
	}
	hash := sha256.Sum256([]byte(secret))
	for _, k := range r.keys {
		if subtle.ConstantTimeCompare(hash[:], k.hash[:]) == 1 {
			found = k
		}
	}
	return found
}

// separatesProcesses reports whether some token is for some processes only.
func (r *keyring) separatesProcesses() bool {
	return slices.ContainsFunc(r.named, access.Token.Limited)
}
