// The entry point: navigation and the frame around every page.
import { Toast } from "./components/actions.js";
import { Dialogs } from "./components/dialog.js";
import { Alert, loaded, Note, PageHeader } from "./components/display.js";
import { Icon } from "./components/icon.js";
import { canRead, endSession, hasToken, hidesContents, rights, session, signedOut, signOut } from "./lib/api.js";
import { compact, sum } from "./lib/format.js";
import { useProcesses, useServer } from "./lib/live.js";
import { useResource } from "./lib/resource.js";
import { link, route } from "./lib/router.js";
import { toggleTheme } from "./lib/theme.js";
import { showsExactTimes, toggleExactTimes } from "./lib/times.js";
import { html, render, useLayoutEffect, useRef } from "./lib/view.js";
import { AuditPage } from "./pages/audit.js";
import { DeadLettersPage } from "./pages/dead-letters.js";
import { FailuresPage } from "./pages/failures.js";
import { HistoryPage } from "./pages/history.js";
import { HostsPage } from "./pages/hosts.js";
import { JobPage } from "./pages/job.js";
import { JobsPage } from "./pages/jobs.js";
import { LoginPage } from "./pages/login.js";
import { OverviewPage } from "./pages/overview.js";
import { ProcessesPage } from "./pages/processes.js";
import { SchedulesPage } from "./pages/schedules.js";
import { WorkflowPage } from "./pages/workflow.js";
import { WorkflowsPage } from "./pages/workflows.js";

/** @import { Resource } from "./lib/resource.js" */
/** @import { Access, Fleet, Info } from "./lib/types.js" */

const fleetReloadMs = 2000;

/** What an outage of the tracking store means, by the processes that stop with it. */
const trackingOutages = {
  all: "No job runs until it is back.",
  some: "The processes that use its server as their broker run no job. The others do, but their records may be out of date.",
  none: "Jobs still run, but their records may be out of date.",
};

// A token for some processes cannot use the pages that need allProcesses, and sees one process at a time on those with oneProcess.
const pages = [
  { name: "", label: "Overview", icon: "overview", view: OverviewPage },
  { name: "jobs", label: "Jobs", icon: "jobs", view: JobsPage, oneProcess: true },
  { name: "job", parent: "jobs", view: JobPage },
  { name: "workflows", label: "Workflows", icon: "workflows", view: WorkflowsPage, allProcesses: true },
  { name: "workflow", parent: "workflows", view: WorkflowPage },
  { name: "failures", label: "Failures", icon: "failures", view: FailuresPage, oneProcess: true },
  { name: "dead-letters", label: "Dead letters", icon: "dead", view: DeadLettersPage },
  { name: "history", label: "History", icon: "history", view: HistoryPage, oneProcess: true },
  { name: "hosts", label: "Hosts", icon: "hosts", view: HostsPage },
  { name: "processes", label: "Processes", icon: "processes", view: ProcessesPage },
  { name: "schedules", label: "Schedules", icon: "schedules", view: SchedulesPage, oneProcess: true },
  { name: "audit", label: "Audit trail", icon: "audit", view: AuditPage, allProcesses: true },
];

const NotFoundPage = () => html`<${PageHeader} title="Page not found" subtitle="Choose a page from the menu." />`;

const NotAllowedPage = () => html`<${PageHeader} title="Not for this token" subtitle="This page covers all processes, and your token only some." />`;

/** @type {(page: (typeof pages)[number], access?: Access) => boolean} */
const isAllowed = (page, access) => !(page.allProcesses && access?.processes);

/**
 * Pages take read_only to mean that they must not offer an operator's controls.
 * @type {(info: Info) => Info}
 */
const forToken = (info) => ({
  ...info,
  read_only: info.read_only || !info.access.scopes.includes("operate"),
  can_publish: !info.read_only && info.access.scopes.includes("publish"),
  can_signal: !info.read_only && (info.access.scopes.includes("signal") || info.access.scopes.includes("operate")),
});

/** @param {{current?: string, info?: Info, status: string, lostHosts: number}} props */
function Sidebar({ current, info, status, lostHosts }) {
  const dead = sum(useProcesses()?.map((p) => p.dead) ?? []) ?? 0;
  return html`<header class="sidebar">
    <a class="brand" href=${link("")}><img src="assets/logo.svg" alt="" />consumer</a>
    <nav aria-label="Main">
      ${pages.filter((p) => p.label && isAllowed(p, info?.access)).map((p) => html`
        <a href=${link(p.name)} aria-current=${p.name === current && "page"}>
          <${Icon} name=${p.icon} />${p.label}
          ${p.view === DeadLettersPage && dead > 0 && html`<span class="count" data-tone="dead">${compact(dead)}</span>`}
          ${p.view === HostsPage && lostHosts > 0 && html`<span class="count" data-tone="lost">${compact(lostHosts)} lost</span>`}
        </a>`)}
    </nav>
    <div class="row tools">
      <span class="dot" data-tone=${status}>${status}${info?.read_only && !info.can_signal && ", read-only"}</span>
      <button aria-label="Exact times" title="Exact times" aria-pressed=${showsExactTimes.use()} onClick=${toggleExactTimes}><${Icon} name="schedules" /></button>
      <button aria-label="Switch theme" title="Switch theme" onClick=${toggleTheme}><${Icon} name="theme" /></button>
      ${hasToken() && html`<button aria-label="Sign out" title=${`Sign out ${info?.access.token ?? ""}`} onClick=${signOut}><${Icon} name="signOut" /></button>`}
    </div>
  </header>`;
}

/**
 * Fills `rights`. A reload of the server's config can change them, which ends the session.
 * @param {Access} [access]
 */
function useRights(access) {
  const first = useRef(/** @type {string | undefined} */ (undefined));
  rights.set(access); // not in an effect, because the page needs them in this render
  useLayoutEffect(() => {
    if (!access) return;
    first.current ??= JSON.stringify(access);
    if (!canRead(access)) signOut();
    else if (first.current !== JSON.stringify(access)) endSession();
  }, [access]);
}

function Frame() {
  const { info: { data, error }, status } = useServer();
  const { page: name, query } = route.use();
  const page = pages.find((p) => p.name === name);
  /** @type {Resource<Fleet>} */
  const fleet = useResource(data && data.fleet !== "off" ? "hosts" : "", { everyMs: fleetReloadMs });
  const lostHosts = fleet.data?.hosts.filter((h) => h.health === "lost").length ?? 0;
  const offline = status === "Offline";
  const listsProblems = page?.view === OverviewPage;
  useLayoutEffect(() => {
    scrollTo(0, 0);
    document.querySelector("main")?.focus({ preventScroll: true });
  }, [name, query.cursor]);
  useRights(data?.access);
  const own = data?.access.processes;
  const lacksProcess = own && page?.oneProcess && !query.process;
  useLayoutEffect(() => {
    if (lacksProcess) location.replace(link(name, { ...query, process: own[0] }));
  });
  const view = page && !isAllowed(page, data?.access) ? NotAllowedPage : (page?.view ?? NotFoundPage);
  return html`<div class="frame">
    <${Sidebar} current=${page?.parent ?? page?.name} info=${data && forToken(data)} status=${status} lostHosts=${lostHosts} />
    <main tabindex="-1">
      ${offline && data && html`<${Alert} title="Connection lost.">Showing the last known data while reconnecting.<//>`}
      ${status === "Slow" && html`<${Alert} tone="amber" title="The counts are out of date.">The server answers, but its statistics are late.<//>`}
      ${!listsProblems && !offline && data?.tracking_outage && html`
        <${Alert} title="The tracking store is not answering.">${trackingOutages[data.tracking_outage]}<//>`}
      ${!listsProblems && !offline && Boolean(fleet.error?.status) && html`<${Alert} title="The state store is not answering.">
        Hosts keep their last instructions. Their states, rates and history are unknown. <small>${fleet.error?.message}</small>
      <//>`}
      ${hidesContents(data?.access) && html`<${Note} tone="muted" title="The contents of jobs are hidden.">
        ${data?.access.show && `Your token shows only ${data.access.show.join(", ")}.`}
      <//>`}
      ${loaded(data ? { data } : { error }, (info) => !lacksProcess && html`<${view} info=${forToken(info)} query=${query} fleet=${fleet} />`)}
      <${Dialogs} />
      <${Toast} />
    </main>
  </div>`;
}

function App() {
  const key = session.use();
  return signedOut.use() ? html`<${LoginPage} />` : html`<${Frame} key=${key} />`;
}

addEventListener("keydown", (event) => {
  const search = document.querySelector("input[type=search]");
  if (event.key === "/" && search instanceof HTMLElement && !document.activeElement?.matches("input, textarea, select")) {
    event.preventDefault();
    search.focus();
  }
});

render(html`<${App} />`, /** @type {HTMLElement} */ (document.getElementById("app")));
