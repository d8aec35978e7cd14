package cli_test

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestLimitsTakesItsProcessAsAFlagOrAnArgument(t *testing.T) {
	s := newSite(t)
	s.script("limits --process=orders", 0, "orders")
	s.script("limits orders", 0, "orders")
	s.script("limits --process=nobody", 2, "orders, mails")
	s.script("limits --process=", 2, "--process is empty")
	s.script("limits orders --process=mails", 2, "one process")
	s.script("limits --help", 0, "--process=reports", "![PROCESS]")
	s.script("list --process=old", 0, "old", "!mails")
}

func TestDeadLettersAreReadFromAllEnabledProcesses(t *testing.T) {
	s := newSite(t)
	s.addDeadLetter("orders", "first", "a", 0)
	s.addDeadLetter("mails", "second", "a", 0)
	s.addDeadLetter("mails", "third", "a", 0)
	s.addDeadLetter("old", "disabled", "a", 0)
	s.script("dlq ls", 0, "PROCESS", "first", "second", "mails", "!disabled")
	s.script("dlq ls --limit=2", 0, "first", "second", "!third")
	s.script("dlq ls --process=old", 0, "disabled", "!PROCESS", "!first")
	s.script("dlq show second -o json", 0, `"process": "mails"`)
	s.script("dlq show disabled", 1, "no dead letter of an enabled process")
	s.script("dlq export", 0, "ref-first", "ref-third", "!disabled")
}

func TestDeadLettersOfASharedQueueAreListedOnce(t *testing.T) {
	s := newSite(t)
	s.config += "  twin: {transport: redis, queue: mails}\n"
	s.addDeadLetter("mails", "again", "a", 0)
	s.addDeadLetter("mails", "again", "a", 0)
	if listing := s.script("dlq ls", 0).stdout; strings.Count(listing, "again") != 2 {
		t.Errorf("want the two dead letters:\n%s", listing)
	}
}

// withUnreachableProcess adds the process away as the first one.
func (s *site) withUnreachableProcess() {
	s.config = strings.Replace(s.config, "processes:\n", "  down: {url: 'redis://127.0.0.1:1'}\nprocesses:\n  away: {transport: down, queue: away}\n", 1)
}

func TestAnUnreadableProcessHidesNoOtherDeadLetters(t *testing.T) {
	s := newSite(t)
	s.addDeadLetter("mails", "first", "a", 0)
	s.config += "  silent: {transport: redis, queue: silent, dead_letter: {driver: log_only}}\n"
	s.script("dlq ls", 0, "first", "!silent")
	s.withUnreachableProcess()
	s.script("dlq ls", 69, "first", "process away")
}

func TestACommandThatChangesSomethingNeverChoosesItsProcess(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"dlq purge --yes", "dlq replay", "dlq edit a --payload={}", "empty --yes", "rewind --to=1h --yes", "pause"} {
		got := execute(t, twoProcesses, strings.Fields(line)...)
		if got.code != 2 || !strings.Contains(got.stderr, "never chooses one: the processes are orders, mails") {
			t.Errorf("%s: exit code %d: %s", line, got.code, got.stderr)
		}
	}
}

func TestStatusOfAProcessHasOnlyTheProblemsThatAffectIt(t *testing.T) {
	s := newSite(t)
	s.withUnreachableProcess()
	s.script("pause --process=orders", 0)
	s.script("status", 1, "paused", "broker_down")
	s.script("status --process=orders", 1, "paused", "!broker_down")
	s.script("status --process=away", 1, "broker_down", "!process orders")
	s.script("status --process=mails", 0, "No problems.")
	s.script("status --process=nobody", 2, "orders, mails")
	s.config = strings.Replace(s.config, "tracking: {transport: redis}", "tracking: {transport: down}", 1)
	s.script("status --process=mails", 1, "tracking store")
}

func TestFiltersMeanTheSameForJobsDeadLettersAndFailures(t *testing.T) {
	s := newSite(t)
	for id, jobType := range map[string]string{"x": "order.paid", "y": "mail.send"} {
		s.addDeadLetter("orders", id, jobType, 0)
		s.publish(`--type=` + jobType + ` --payload={"ref":"ref-` + id + `"}`)
	}
	for _, command := range []string{"jobs ls", "dlq ls", "failures"} {
		for _, filter := range []string{"--type=order.*", "--type=order.paid", "--search=REF-X", "--search=.PAID", "--where=payload.ref=ref-x"} {
			s.script(command+" "+filter, 0, "order.paid", "!mail.send")
		}
		s.script(command+" --since=1h --until=2999-01-01", 0, "order.paid", "mail.send")
		for _, filter := range []string{"--until=1h", "--since=2999-01-01", "--type=order", "--search=payload"} {
			s.script(command+" "+filter, 0, "!order.paid", "!mail.send")
		}
		s.script(command+" --until=yesterday", 2, "--until", "RFC 3339")
		s.script(command+" --where=ref", 2, "--where")
	}
}

func TestSchedulesAreListedByTypePattern(t *testing.T) {
	s := newSite(t)
	s.script("schedules create one --every=1h --process=orders --type=order.paid", 0)
	s.script("schedules create two --every=1h --process=orders --type=mail.send", 0)
	s.script("schedules ls --type=order.*", 0, "order.paid", "!mail.send")
	s.script("history --type=order.*", 0, "literally")
}

func TestATypePatternChangesJobsOnlyAfterAConfirmation(t *testing.T) {
	s := newSite(t)
	s.publish("--type=a.b --count=2")
	s.publish("--type=a.*")
	s.script("jobs cancel --type=a.* --dry-run", 0, "1 job (1 ready) would be", "taken literally")
	s.terminal("jobs cancel --type=a.* --dry-run", "", 0, "3 jobs (3 ready) would be", "!literally")
	s.script("jobs cancel --type=a.* --yes", 0, "1 job cancelled", "taken literally", "without --yes")
	s.terminal("jobs cancel --type=a.* --yes", "", 0, "0 jobs cancelled", "taken literally")
	s.terminal("jobs cancel --type=a.*", "n", 1, "Cancel 2 jobs (2 ready)? [y/N]")
	s.terminal("jobs cancel --type=a.*", "y", 0, "2 jobs cancelled")
}

func TestAnEmptyFilterDoesNotWidenAChange(t *testing.T) {
	s := newSite(t)
	for _, line := range []string{"jobs rm --since=", "jobs rm --until=", "jobs rm --search=", "dlq purge --search=", "dlq replay --search="} {
		s.script(line+" --process=orders --yes", 2, "is empty")
	}
}

func TestPeopleReadTheDashboardsStatesAndJSONKeepsItsOwn(t *testing.T) {
	s := newSite(t)
	id := s.publish("--type=a")
	for _, state := range []string{"ready", "inactive"} {
		s.script("jobs ls --state="+state, 0, id, "ready", "!inactive")
		s.script("jobs ls -o json --state="+state, 0, `"state": "inactive"`)
	}
	for _, state := range strings.Fields("delayed running active retrying failed completed complete dead discarded") {
		s.script("jobs ls --state="+state, 0, "!"+id)
	}
	s.script("jobs show "+id, 0, "state     ready")
	s.script("jobs retry "+id, 1, "is already ready")
	s.script("jobs retry --state=active --yes", 2, "does not apply to running jobs, only to delayed, retrying, completed")
	const words = "ready, delayed, running, retrying, completed, dead, discarded"
	s.script("jobs ls --state=done", 2, words)
	s.script("jobs ls --help", 0, words, "!inactive")
	s.script("__complete jobs rm --state=", 0, strings.ReplaceAll(words, ", ", "\n"), "!inactive")
}

func TestReplayAndPurgeAskOnlyAtATerminal(t *testing.T) {
	for action, question := range map[string]string{
		"replay": "Replay 2 dead letters of process orders to orders? [y/N]",
		"purge":  "Remove 2 dead letters of process orders permanently? [y/N]",
	} {
		t.Run(action, func(t *testing.T) {
			s := newSite(t)
			for _, id := range []string{"asked", "asked", "yes", "script", "redirected", "listed", "kept"} {
				s.addDeadLetter("orders", id, id, time.Hour)
			}
			command := "dlq " + action + " --process=orders "
			s.terminal(command+"--type=asked", "n", 1, question, "nothing was changed")
			s.terminal(command+"--type=asked --dry-run", "", 0, "would be", "![y/N]")
			s.terminal(command+"--type=asked", "y", 0, question)
			s.terminal(command+"--type=asked", "", 0, "0 ", "![y/N]")
			s.terminal(command+"--type=yes -y", "", 0, "![y/N]")
			s.terminal(command+"--id=listed", "", 0, "![y/N]")
			s.terminal(command, "n", 1, "3 dead letters")
			s.check(command, s.onTerminal(command+"--type=redirected", "", io.Discard), 0, []string{"![y/N]"})
			s.script(command+"--type=script", 0)
			if left := s.script("dlq export", 0, "kept").stdout; strings.Count(left, "\n") != 1 {
				t.Errorf("want one dead letter:\n%s", left)
			}
		})
	}
}

func TestAScriptThatNeededYesStillDoes(t *testing.T) {
	s := newSite(t)
	s.publish("--type=a --count=2")
	for _, line := range []string{"jobs cancel --type=a --limit=1", "empty --process=orders", "dlq purge --process=orders"} {
		s.script(line, 2, "add --yes")
		s.script(line+" -y", 0)
	}
}

func TestChangesPrintTheirResultAsJSON(t *testing.T) {
	s := newSite(t)
	for _, id := range []string{"a", "b", "c"} {
		s.addDeadLetter("orders", id, "t", 0)
	}
	const one = `{"done":1,"skipped":0,"failed":0}`
	s.wantJSON("dlq replay --process=orders --dry-run", 0, `{"done":3,"skipped":0,"failed":0}`)
	s.wantJSON("dlq replay --process=orders --id=a", 0, one)
	s.wantJSON("dlq edit b --process=orders --payload={}", 0, one)
	s.wantJSON("dlq purge --process=orders --type=t", 0, one)
	s.script("dlq replay --process=orders --stdout -o json", 2, "--stdout")

	id := s.publish("--type=t --meta=uniqueKey=k")
	s.wantJSON("jobs reschedule --in=1h "+id, 0, one)
	s.wantJSON("jobs reschedule --in=2h unknown "+id, 1, `{"done":1,"skipped":1,"failed":0,"detail":"job not found: \"unknown\""}`)
	s.wantJSON("publish --process=orders --type=t --meta=uniqueKey=k", 0, `[{"id":"`+id+`","duplicate":true}]`)
	s.wantJSON("publish --process=orders --type=t --meta=uniqueKey=k --wait-timeout=50ms", 1, `[{"id":"`+id+`","duplicate":true}]`)
	s.wantJSON("publish --process=orders --file=-", 0, `[]`)
	s.script("publish --process=orders --type=t --count=2 -o json", 0, "[\n  {\"id\":\"job_", "\"},\n  {\"id\":", "\"}\n]\n")

	s.script("schedules create hourly --every=1h --process=orders --type=t", 0)
	s.script("schedules run hourly -o json", 0, `"id": "`)
	s.wantJSON("schedules rm hourly", 0, `{"removed":1}`)
	s.script("init -o json "+t.TempDir(), 0, `"created": [`, "consumer.yaml", `"kept": []`, "!consumer run")
}

func TestATerminalGetsNoRawLogLine(t *testing.T) {
	s := newSite(t)
	s.terminal("pause --process=orders", "", 0, "orders: paused", "!audit", "!level=")
	s.terminal("jobs cancel unknown", "", 1, "job not found", "!audit")
	s.script("audit", 0, "pause", "jobs cancel")
	s.terminal("resume --process=orders --log-level=info", "", 0, "msg=audit.change")
	s.terminal("resume --process=orders --log-format=json", "", 0, `"msg":"audit.change"`)
	s.script("resume --process=orders", 0, `"msg":"audit.change"`)

	s.withUnreachableProcess()
	s.config = strings.Replace(s.config, "state: {transport: redis}", "state: {transport: down}", 1)
	s.terminal("pause --process=orders", "", 0, "consumer: warning: audit not stored: ", "!level=")
}

func TestReplayTakesIDsAsTheJobsCommandsDo(t *testing.T) {
	s := newSite(t)
	for _, id := range []string{"first", "second", "third", "fourth"} {
		s.addDeadLetter("orders", id, "a", 0)
	}
	s.script("dlq replay first --process=orders", 0, "1 job replayed")
	s.script("dlq replay second third --process=orders", 0, "2 jobs replayed")
	s.script("dlq replay fourth --id=fourth --process=orders", 2, "both")
	s.script("dlq purge fourth --process=orders", 2, "--id=fourth")
	if got := execute(t, s.config, "dlq", "replay", "", "--process=orders"); got.code != 2 {
		t.Errorf("an empty id gives exit code %d", got.code)
	}
	s.script("dlq ls", 0, "fourth", "!first", "!second", "!third")
}

func TestTheStateFailedIsExplained(t *testing.T) {
	s := newSite(t)
	s.script("jobs ls --state=failed", 0, "--state=dead")
	s.script("jobs ls --state=retrying", 0, "!--state=dead")
}
