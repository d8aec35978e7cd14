package config

// Setting returns the effective value of a process key, such as "retry.type".
func (p *Process) Setting(key string) any { return p.section.at(key).value() }
