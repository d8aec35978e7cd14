package pgxdb

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// quotedPiece matches the part of a URL that pgx quotes in an error, which may belong to the password.
var quotedPiece = regexp.MustCompile(`(?s)".*"`)

// ParseURL reads a URL that pgx accepts, and common parameters of other clients. The schema is left in
// the parameter search_path. poolSize is 0 unless the URL asks for one.
func ParseURL(url string) (config *pgx.ConnConfig, poolSize int, err error) {
	config, err = pgx.ParseConfig(url)
	if parseError, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parseError.ConnString = "the URL" // Nothing marks the password of a URL that is cut short.
		return nil, 0, errors.New(quotedPiece.ReplaceAllString(parseError.Error(), `"***"`))
	}
	if err != nil {
		return nil, 0, errors.New(mask.URL(err.Error()))
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, 10*time.Second)
	// The application may use the pool too. This mode encodes arguments like pgx's default,
	// but without named statements, which collide behind a transaction pooler.
	if !strings.Contains(url, "default_query_exec_mode") && config.DescriptionCacheCapacity > 0 {
		config.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	params := sqldb.Params(config.RuntimeParams)
	if name, path := params.Take("schema", "currentSchema", "search_path"); name == "schema" {
		params["search_path"] = pgx.Identifier{path}.Sanitize() // one case-sensitive name, as in Prisma
	} else if name != "" {
		params["search_path"] = path
	}
	if _, mode := params.Take("gssencmode"); mode == "require" {
		return nil, 0, errors.New("parameter gssencmode=require is not supported: use sslmode")
	}
	poolSize, err = params.TakeClientOptions()
	return config, poolSize, err
}

// TakeSchema removes search_path, which PgBouncer refuses, and returns its first schema other than $user.
func TakeSchema(config *pgx.ConnConfig) string {
	path := strings.TrimSpace(config.RuntimeParams["search_path"])
	delete(config.RuntimeParams, "search_path")
	for _, entry := range searchPathEntry.FindAllString(path, -1) {
		name := strings.ToLower(entry)
		if len(entry) > 1 && entry[0] == '"' {
			name = strings.ReplaceAll(entry[1:len(entry)-1], `""`, `"`)
		}
		if name != "$user" {
			return name
		}
	}
	return ""
}

var searchPathEntry = regexp.MustCompile(`"(?:[^"]|"")*"|[^\s,"]+`)
