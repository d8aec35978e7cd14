package testenv

import "os"

// StateVariable names the directory in which an admin server keeps the token that it makes.
const StateVariable = "XDG_STATE_HOME"

// OwnState runs tests with a temporary StateVariable, so that they leave the user's home directory alone.
type OwnState struct{ Runner interface{ Run() int } }

// Run returns the exit code of the tests.
func (s OwnState) Run() int {
	dir, err := os.MkdirTemp("", "consumer-state-")
	if err == nil {
		err = os.Setenv(StateVariable, dir)
	}
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	return s.Runner.Run()
}
