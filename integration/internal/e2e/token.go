package e2e

import (
	"net/http"
	"os"

	"github.com/goconsumer/consumer/internal/base/usertoken"
	"github.com/goconsumer/consumer/internal/testenv"
)

// MadeToken returns the token that this test process and its programs use if none is configured.
func MadeToken() string {
	token, _, err := usertoken.Ensure()
	if err != nil {
		panic(err) // Main has created the directory.
	}
	return token
}

// StateEnv is the entry of a program's environment with which it shares MadeToken.
func StateEnv() string { return testenv.StateVariable + "=" + os.Getenv(testenv.StateVariable) }

// SignedIn sends MadeToken with each request that has no Authorization header.
var SignedIn = &http.Client{Transport: signingTransport{}}

type signingTransport struct{}

func (signingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, has := r.Header["Authorization"]; !has {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+MadeToken())
	}
	return http.DefaultTransport.RoundTrip(r)
}
