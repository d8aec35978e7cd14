<?php

declare(strict_types=1);

// A handler that only decodes its job, for exec and for php -S.
json_decode((string) file_get_contents(PHP_SAPI === 'cli' ? 'php://stdin' : 'php://input'), true);
echo '{"status":"SUCCESS"}';
