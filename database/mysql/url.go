package mysql

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/goconsumer/consumer/internal/sqldb"
)

var variableName = regexp.MustCompile(`^[\w.@]+$`)

func parseURL(text string) (config *mysql.Config, poolSize int, err error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || len(u.Path) < 2 { // err would quote the password
		return nil, 0, errors.New("write mysql://user:password@host:port/database and percent-encode special characters")
	}
	if strings.Contains("&"+u.RawQuery, "&strict=") { // the driver panics on it
		return nil, 0, errors.New("parameter strict is not supported")
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "3306"))
	config, err = mysql.ParseDSN("tcp(" + address + ")/?" + strings.ReplaceAll(u.RawQuery, "/", "%2F"))
	if err != nil {
		return nil, 0, err
	}
	config.User = u.User.Username()
	config.DBName = u.Path[1:]
	config.Passwd, _ = u.User.Password()
	config.Logger = &mysql.NopLogger{} // it would write to stderr; callers log the returned errors
	poolSize, err = translateParams(config, u.Hostname())
	config.Timeout = cmp.Or(config.Timeout, 10*time.Second)
	return config, poolSize, err
}

// translateParams applies the parameters of other clients and leaves only session variables.
func translateParams(config *mysql.Config, host string) (poolSize int, err error) {
	params := sqldb.Params(config.Params)
	if err := configureTLS(config, host); err != nil {
		return 0, err
	}
	if name, seconds := params.Take("connect_timeout"); name != "" {
		config.Timeout, err = time.ParseDuration(seconds + "s")
		if err != nil || config.Timeout < 0 {
			return 0, fmt.Errorf("parameter %s must be a number of seconds", name)
		}
	}
	if name, schema := params.Take("schema"); name != "" && schema != "public" && schema != config.DBName {
		return 0, fmt.Errorf("parameter %s is not supported: put the database in the path", name)
	}
	for name := range params {
		if !variableName.MatchString(name) {
			return 0, fmt.Errorf("parameter %q is not supported", name)
		}
	}
	return params.TakeClientOptions()
}
