package scaffold

// Broker is a transport that a new project can start on.
type Broker struct {
	// Name is the value of init's --transport.
	Name string
	// Store is the transport that holds the state and the job records.
	Store string
	// Services are the services of compose.yaml that the project needs.
	Services []string
}

// Brokers lists the choices. The first is the default.
func Brokers() []Broker {
	return []Broker{
		{Name: "redis", Store: "redis", Services: []string{"redis"}},
		{Name: "postgres", Store: "postgres", Services: []string{"postgres"}},
		{Name: "amqp", Store: "redis", Services: []string{"rabbitmq", "redis"}},
		{Name: "kafka", Store: "redis", Services: []string{"kafka", "redis"}},
	}
}

// Process is the name of the broker's process in the config.
func (b Broker) Process() string { return "job-" + b.Name }
