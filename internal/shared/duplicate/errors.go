package duplicate

import "errors"

// ErrDuplicate means that a job was not published because its unique key is taken.
var ErrDuplicate = errors.New("duplicate job")
