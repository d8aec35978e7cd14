package status

const (
	CountLag   = countLag
	DeployTime = deployTime
	Timeout    = timeout
)

var AddUnchecked = (*Summary).addUnchecked

// ServerError is an error of PostgreSQL with that SQLSTATE.
type ServerError string

func (e ServerError) Error() string    { return "SQLSTATE " + string(e) }
func (e ServerError) SQLState() string { return string(e) }
