-- Names the stored codes. tablestore/rows.go has the same states, phases and outcomes.

-- A workflow counts its steps in fields that are named by these letters.
local State = {
  WAITING = 'W',
  AWAITING = 'G', -- a signal step waits for its signal
  RELEASED = 'Q',
  RETURNED = 'B', -- the job has gone back to the broker
  ADMITTED = 'A', -- the step is admitted early
  RUNNING = 'R',
  SUCCEEDED = 'S',
  DEAD = 'D',
  FAILED = 'F',
  CANCELLED = 'C',
  SKIPPED = 'K', -- the step is skipped after a failure
  UNNEEDED = 'U', -- the step is skipped without a failure
}

-- A phase is the progress of a step together with the steps that it has added.
local Phase = {
  OPEN = '-', -- its job has not ended
  STARTING = 'a', -- the added steps are being started
  AWAITING = 'j', -- it waits for the added steps
  COMPLETE = 'y',
  FAILED = 'n', -- it is complete, with a failure
  HANDLED = 'h', -- it is complete, with a failure that a fallback handles
}

local When = {SUCCEEDED = 's', ALWAYS = 'a', FAILED = 'f', FALLBACK = 'b', ANY = 'n', FIRST = 'i'}

-- An outcome is what a step makes of a complete need. Only a join tells SUCCEEDED from FINE.
local Outcome = {FINE = '0', UNNEEDED = '1', FAILURE = '2', HANDLED = '3', SUCCEEDED = '4'}

-- The name of a step's field is one of these, followed by its index.
local Field = {
  RECORD = 's', PLAN = 'p', NEEDS = 'e', ADDED = 'c', JOB = 'j', LEASE = 'l', QUEUED = 'd', ATTEMPT = 'o', RESULT = 'r',
  FALLBACK = 'f', SKIP = 'k', LISTENERS = 'w', DEPENDANTS = 'x',
}
local NAME_PREFIX = 'n:' -- with the name of a step, it names the field that has its index

-- A run of an earlier format version only lacks some fields. It gets this version with its next added step or skip.
local VERSION = 3

-- Stop.QUEUED spares running steps and cleanup steps.
local Stop = {NONE = 0, QUEUED = 1, ALL = 2}

-- A rescan can withdraw the queued cleanup steps, or also repeat the finished ones.
local Resume = {NONE = 0, WITHDRAW_CLEANUP = 1, REPEAT_CLEANUP = 2}

-- These say which lists have a running workflow; see relist in rescan.lua.
local Listed = {RUNNING = 0, AWAITING = 1, PARKED = 2}

local NO, YES = 0, 1 -- the values of a workflow's flags
