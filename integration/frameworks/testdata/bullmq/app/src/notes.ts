// What the application has done is written to files, which all its processes and the test share.
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const directory = process.env.NOTES ?? ".";

export function note(topic: string, ...words: unknown[]): void {
  appendFileSync(join(directory, topic), `${words.join(" ")}\n`);
}

export function notes(topic: string): string[] {
  const path = join(directory, topic);
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
}

export async function until(what: string, check: () => unknown): Promise<void> {
  const deadline = Date.now() + 50_000;
  while (!(await check())) {
    if (Date.now() > deadline) throw new Error(`gave up waiting until ${what}`);
    await sleep(10);
  }
}
