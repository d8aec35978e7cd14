package pgxdb

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// revokedCodes are the errors in the session of a role that was revoked or dropped. A schema that the role may
// not use is left out of the search path, and current_user fails for a role that is gone.
var revokedCodes = []string{pgsql.CodeNoPermission, pgsql.CodeNoTable, pgsql.CodeNoSchema, pgsql.CodeNoObject}

type connectHook = func(context.Context, *pgx.ConnConfig) error

// FollowRotation makes the connections of a config call replace if they are denied a statement, and beforeConnect
// has another login by then. It returns the hook to use in place of beforeConnect.
func FollowRotation(config *pgx.ConnConfig, beforeConnect connectHook, replace func()) connectHook {
	base := config.Copy()
	rotation := secret.NewRotation(func(ctx context.Context) (secret.Login, error) {
		latest := base.Copy()
		err := beforeConnect(ctx, latest)
		return secret.Login{User: latest.User, Password: latest.Password}, err
	}, replace)
	staysOpen := config.OnPgError
	config.OnPgError = func(conn *pgconn.PgConn, reply *pgconn.PgError) bool {
		if slices.Contains(revokedCodes, reply.Code) {
			rotation.NoteDenial(context.Background())
		}
		return staysOpen == nil || staysOpen(conn, reply)
	}
	return func(ctx context.Context, connection *pgx.ConnConfig) error {
		err := beforeConnect(ctx, connection)
		if err == nil {
			rotation.Use(secret.Login{User: connection.User, Password: connection.Password})
		}
		return err
	}
}
