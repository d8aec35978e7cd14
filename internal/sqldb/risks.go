package sqldb

import (
	"context"
	"database/sql"
	"fmt"
)

// Risk is a setting that can harm jobs and that a session cannot override.
type Risk struct {
	Message, Consequence, Fix string
	DataLoss                  bool
}

type riskCheck struct {
	condition string // SQL that is true if the risk applies
	risk      Risk
}

const lostInCrash = "a crash of the database server can lose committed rows"

func (d Dialect) riskChecks(table string, maxJobSize int) []riskCheck {
	if d == MySQL {
		packet := max(2*maxJobSize, 4*maxChunkBytes) // leaves room for base64 and the other columns
		return []riskCheck{
			{"@@innodb_flush_log_at_trx_commit IN (0, 2)", Risk{"innodb_flush_log_at_trx_commit is not 1", lostInCrash, "set it to 1", true}},
			{"@@log_bin AND @@sync_binlog <> 1", Risk{"sync_binlog is not 1", "replicas can miss committed rows after a power failure", "set it to 1", false}},
			{fmt.Sprint("@@max_allowed_packet < ", packet), Risk{
				"max_allowed_packet is too small for max_size", "large jobs cannot be stored", fmt.Sprint("set it to at least ", packet), false,
			}},
		}
	}
	return []riskCheck{
		{"current_setting('fsync') = 'off'", Risk{"fsync is off", lostInCrash, "set fsync = on", true}},
		{"relpersistence = 'u' FROM pg_class WHERE oid = '" + table + "'::regclass", Risk{
			table + " is unlogged", "a crash or failover empties the table", "run ALTER TABLE " + table + " SET LOGGED", true,
		}},
		{"reset_val = 'off' FROM pg_settings WHERE name = 'synchronous_commit'", Risk{
			"synchronous_commit is off", "a crash can undo an application's transaction after its outbox jobs were published",
			"set synchronous_commit = on in transactions that publish", false,
		}},
		{"getdatabaseencoding() <> 'UTF8'", Risk{
			"the database's encoding is not UTF8", "text outside ASCII can be refused, or changed if clients differ in client_encoding",
			"use a database with ENCODING 'UTF8'", false,
		}},
	}
}

var galeraRisk = Risk{
	Message:     "the server is a Galera node, where GET_LOCK does not reach the other nodes",
	Consequence: "hosts on different nodes can publish the same rows twice and out of order", Fix: "connect all hosts to the same node",
}

// isGalera lists the variable, because selecting one that the server lacks is an error.
func (tx *Tx) isGalera(ctx context.Context, dialect Dialect) (on bool, err error) {
	if dialect != MySQL {
		return false, nil
	}
	err = tx.Each(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name = 'wsrep_on' AND Value = 'ON'", nil, func(*sql.Rows) (bool, error) {
		on = true
		return false, nil
	})
	return on, err
}

// Risks checks the settings of the server and of a table that has passed Verify.
func (db *DB) Risks(ctx context.Context, a Access, maxJobSize int) (risks []Risk, err error) {
	err = db.Read(ctx, func(tx *Tx) error {
		for _, check := range db.Dialect.riskChecks(a.Table, maxJobSize) {
			var applies bool
			if err := tx.Get(ctx, &applies, "SELECT "+check.condition); err != nil {
				return err
			} else if applies {
				risks = append(risks, check.risk)
			}
		}
		galera, err := tx.isGalera(ctx, db.Dialect)
		if err != nil {
			return err
		}
		if galera {
			risks = append(risks, galeraRisk)
		}
		for _, command := range a.commands() {
			if rows, err := tx.permittedRows(ctx, a.Table, command); err != nil {
				return err
			} else if rows != "all" {
				risks = append(risks, Risk{
					Message:     "row-level security limits " + command + " on " + a.Table,
					Consequence: "jobs outside the policy cannot be processed", Fix: "give this user a policy with USING (true)",
				})
			}
		}
		return nil
	})
	return risks, err
}
