package main

import (
	"math"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
)

// readme is one translation of the README.
type readme struct {
	path string
	// label chooses the words of a line.
	label func(readmeLine) string
}

func readmes() []readme {
	return []readme{
		{path: "../../README.md", label: func(l readmeLine) string { return l.english }},
		{path: "../../README.zh-CN.md", label: func(l readmeLine) string { return l.chinese }},
	}
}

// readmeLine is one figure on all brokers. The names of its families are a prefix and the transport.
type readmeLine struct {
	english, chinese   string
	prefix, row, value string
	isCost             bool
}

func readmeLines() []readmeLine {
	const ordinary = "300 jobs a second"
	return []readmeLine{
		{"No-op jobs run each second", "每秒执行的空任务", "readme-", sampleDrain, "jobs_per_s", false},
		{"Jobs published each second, one at a time", "每秒逐个发布的任务", "readme-", samplePublish, "jobs_per_s", false},
		{"At 3 jobs a second: CPU for each, ms", "每秒 3 个任务：每个任务的 CPU，ms", "quiet-", quietHost, "cpu_ms_per_job", true},
		{"At 300 jobs a second: CPU for each, µs", "每秒 300 个任务：每个任务的 CPU，µs", "steady-", ordinary, "cpu_us_per_job", true},
		{"At 300 jobs a second: publish to start, p99, ms", "每秒 300 个任务：从发布到开始的 p99，ms", "steady-", ordinary, "p99_ms", true},
		{"Slots busy with the server 5 ms away, %", "服务器相距 5 ms 时的槽位利用率，%", "distance-", evenJobs, "busy_percent", false},
		{"Connections of an idle host", "空闲主机的连接数", "fleet-", oneIdle, "connections", true},
		{"Statements each second of 12 quiet hosts", "12 台低负载主机每秒的语句数", "fleet-", quietFleet, "statements_per_s", true},
	}
}

// headlines is the README's table.
func (r readme) headlines(reports map[string]*report) string {
	t := newTable(table.Row{"", "PostgreSQL / river", "Redis / asynq", "RabbitMQ / watermill", "Kafka / watermill"})
	for _, line := range readmeLines() {
		cells := table.Row{r.label(line)}
		for _, transport := range []string{"postgres", "redis", "amqp", "kafka"} {
			cells = append(cells, line.cell(reports, transport))
		}
		isMeasured := slices.ContainsFunc(cells[1:], func(cell any) bool { return cell != "-" })
		if isMeasured {
			t.AppendRow(cells)
		}
	}
	return t.RenderMarkdown()
}

// cell has the figure of the family's last contender, which tracks its jobs, and the peer's. The peer is in bold where it wins.
func (l readmeLine) cell(reports map[string]*report, transport string) string {
	f, err := familyOf(l.prefix + transport)
	if err != nil || reports[f.name] == nil {
		return "-"
	}
	figure := func(who string) float64 { return median(reports[f.name].series(l.row, who, l.value)) }
	ours := figure(f.contenders[len(f.contenders)-1].name)
	peer := figure(f.limit)
	if math.IsNaN(ours) {
		return "-"
	}
	peerWins := peer > ours
	if l.isCost {
		peerWins = peer < ours
	}
	if peerWins && number(ours) != number(peer) {
		return number(ours) + " / **" + number(peer) + "**"
	}
	return number(ours) + " / " + number(peer)
}
