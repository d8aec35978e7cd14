<?php

declare(strict_types=1);

namespace GoConsumer;

/** The awaited workflow has failed or was cancelled. */
final class WorkflowFailed extends \RuntimeException
{
    /** @param array<string, mixed> $workflow its status */
    public function __construct(public readonly array $workflow)
    {
        parent::__construct("workflow {$workflow['id']} ended as {$workflow['state']}: " . ($workflow['error'] ?? ''));
    }
}
