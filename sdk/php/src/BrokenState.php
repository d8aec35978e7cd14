<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Recognises errors after which every later job of the same PHP process would fail. */
final class BrokenState
{
    /** The texts with which libpq and the MySQL drivers report a connection that was open. */
    private const LOST_CONNECTION = '/server has gone away|Lost connection to|disconnected by the server'
        . '|no connection to the server|server closed the connection|terminating connection'
        . '|SSL connection has been closed|SSL SYSCALL error/i';

    /** Doctrine closes its EntityManager when an exception leaves one of these methods. */
    private const CLOSING_METHODS = [
        'Doctrine\ORM\UnitOfWork::commit',
        'Doctrine\ORM\EntityManager::transactional',
        'Doctrine\ORM\EntityManager::wrapInTransaction',
    ];

    /** Returns why the worker must be replaced after the error, or null. */
    public static function after(\Throwable $error): ?string
    {
        for ($cause = $error; $cause !== null; $cause = $cause->getPrevious()) {
            if (self::closesEntityManager($cause)) {
                return "Doctrine's EntityManager is closed";
            }
            if (self::losesConnection($cause)) {
                return 'a connection was lost';
            }
        }
        return null;
    }

    private static function closesEntityManager(\Throwable $error): bool
    {
        if (str_starts_with($error::class, 'Doctrine\\') && $error->getMessage() === 'The EntityManager is closed.') {
            return true;
        }
        foreach ($error->getTrace() as $frame) {
            if (in_array(($frame['class'] ?? '') . "::{$frame['function']}", self::CLOSING_METHODS, true)) {
                return true;
            }
        }
        return false;
    }

    private static function losesConnection(\Throwable $error): bool
    {
        if ($error instanceof \RedisException) {
            return preg_match('/went away|Connection lost/', $error->getMessage()) === 1;
        }
        $fromDatabase = $error instanceof \PDOException || $error instanceof \mysqli_sql_exception
            || $error instanceof \Doctrine\DBAL\Driver\Exception;
        return $fromDatabase && preg_match(self::LOST_CONNECTION, $error->getMessage()) === 1;
    }
}
