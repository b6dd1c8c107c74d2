/** Ends the process group of an event handler. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

export function signalGroup(leader: number, signal: NodeJS.Signals): void {
  send(-leader, signal)
}

/**
 * Process 1 inherits each process that ends with or after its parent, and Node.js never reaps those. So this kills a
 * group except for the parents in its first `generations`, which can then reap their children and exit.
 *
 * Returns false, and does nothing, unless this is process 1 and the leader has `command` among its arguments.
 */
export function killAllButParents(leader: number, command: string, generations: number): boolean {
  if (!isInitWithOwnProc() || !readProcess(leader, 'cmdline').split('\0').includes(command)) return false
  // No process may start another one, or react to the end of another one.
  signalGroup(leader, 'SIGSTOP')
  const group = processesOf(leader)
  const spared = new Set<number>()
  let generation = [leader]
  for (let depth = 0; depth < generations; depth++) {
    const children = group.filter(({ parent }) => generation.includes(parent))
    for (const { parent } of children) spared.add(parent)
    generation = children.map(({ pid }) => pid)
  }
  for (const { pid } of group) if (!spared.has(pid)) send(pid, 'SIGKILL')
  signalGroup(leader, 'SIGCONT')
  return true
}

/** A `/proc` from outside the container has other process IDs. */
function isInitWithOwnProc(): boolean {
  try {
    return process.pid === 1 && readlinkSync('/proc/self') === '1'
  } catch {
    return false
  }
}

function processesOf(leader: number): { pid: number; parent: number }[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return pids.flatMap((pid) => {
    const stat = readProcess(pid, 'stat')
    // The name before these fields is in brackets, and can contain any character.
    const [_state, parent, group] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return Number(group) === leader ? [{ pid, parent: Number(parent) }] : []
  })
}

/** Empty if the process has exited. */
function readProcess(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8')
  } catch {
    return ''
  }
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch {
    // The process has exited.
  }
}
