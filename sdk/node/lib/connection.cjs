// The application's database connection, for the publishers that insert jobs.
"use strict";

/** @import { Dialect, Query } from "./outbox.cjs" */

/** @type {Record<string, Dialect | undefined>} */
const dialects = { postgresql: "postgresql", postgres: "postgresql", mysql: "mysql", mariadb: "mysql" };

/**
 * @param {any} connection
 * @param {string} publisher is named in the error
 * @returns {Query}
 */
function queryOf(connection, publisher) {
  const promised = typeof connection?.promise === "function" ? connection.promise() : connection; // mysql2 with callbacks
  const query = typeof promised?.query === "function" ? promised.query.bind(promised) : promised;
  if (typeof query !== "function") throw new TypeError(`${publisher} needs a connection with a query method, or a function (sql, values)`);
  return async (sql, values) => {
    const pending = query(sql, values);
    if (typeof pending?.then !== "function") throw new TypeError("the connection's query must return a promise, or a failed insert would go unnoticed");
    return await pending;
  };
}

/**
 * @param {any} connection
 * @returns {string | undefined}
 */
function dialectOf(connection) {
  const typeorm = (connection.dataSource ?? connection.connection ?? connection).options?.type;
  if (typeorm) return typeorm;
  if (connection.escapeId) return "mysql";
  return connection.escapeLiteral || connection.Client?.prototype?.escapeLiteral ? "postgresql" : undefined;
}

exports.dialectOf = dialectOf;
exports.dialects = dialects;
exports.queryOf = queryOf;
