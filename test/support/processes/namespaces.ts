/** Linux network namespaces. Each acts as a separate machine without access to any other network. */
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** A killed process leaves its namespaces behind, and a later one may get its pid. */
const PREFIX = `fm${process.pid}-${randomBytes(3).toString('hex')}`

/** A test, or anything else that runs these functions at its end. */
export interface Scope {
  after(end: () => unknown): unknown
}

export function run(program: string, args: readonly string[], input = ''): void {
  const { status, stderr } = spawnSync(program, args, { encoding: 'utf8', input })
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${stderr}`)
}

export function works(program: string, ...args: string[]): boolean {
  return spawnSync(program, args).status === 0
}

let isAble: boolean | undefined

/** Whether namespaces can be created here, which needs root and `ip`. */
export function hasNamespaces(): boolean {
  const probe = `${PREFIX}p`
  isAble ??=
    process.getuid?.() === 0 && works('ip', 'netns', 'add', probe) && works('ip', 'netns', 'del', probe)
  return isAble
}

/**
 * The beginning of a command line that runs in a namespace. Without a name it runs in
 * that of this process.
 */
export function inNamespace(namespace = ''): string[] {
  return namespace === '' ? [] : ['ip', 'netns', 'exec', namespace]
}

/** Where a process can run: a namespace and an address in it. */
export interface Machine {
  namespace: string
  ip: string
}

let made = 0

export class NetworkNamespace implements Machine {
  readonly namespace: string
  /** Its address, if a `VirtualNetwork` gave it one. */
  readonly ip: string
  readonly #t: Scope

  constructor(t: Scope, { ip = '', ipv6 = true } = {}) {
    made += 1
    this.#t = t
    this.namespace = `${PREFIX}x${made}`
    this.ip = ip
    run('ip', ['netns', 'add', this.namespace])
    t.after(() => works('ip', 'netns', 'del', this.namespace))
    // An IPv6 address can be used at once, without a second in which it is checked for duplicates.
    this.#set('default/accept_dad', '0')
    if (!ipv6) for (const which of ['all', 'default']) this.#set(`${which}/disable_ipv6`, '1')
    this.configure('link set lo up')
  }

  /** Runs `ip` in this namespace. Semicolons separate several commands. */
  configure(commands: string): void {
    for (const command of commands.split(';'))
      run('ip', ['-n', this.namespace, ...command.trim().split(/\s+/)])
  }

  /** Gives programs in this namespace a file of their own in place of that in /etc. */
  write(file: 'hosts' | 'resolv.conf', text: string): void {
    const folder = join('/etc/netns', this.namespace)
    if (mkdirSync(folder, { recursive: true }) !== undefined)
      this.#t.after(() => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, file), text)
  }

  /** Sets a value of the kernel for IPv6, such as `eth0/use_tempaddr`. */
  setIpv6(key: string, value: number): void {
    this.#set(key, String(value))
  }

  /** Connects this namespace to another one by two interfaces with this name. */
  connect(other: NetworkNamespace, name = 'eth0'): void {
    this.configure(`link add ${name} type veth peer name ${name} netns ${other.namespace}`)
    for (const end of [this, other]) end.configure(`link set ${name} up`)
  }

  /** Adds a bridge with one container, as container engines do. */
  addDocker(address: string): void {
    this.configure(
      'link add docker0 type bridge; link add veth0 type veth peer name inside0; link set veth0 master docker0',
    )
    this.configure(
      `link set veth0 up; link set inside0 up; link set docker0 up; addr add ${address} dev docker0`,
    )
  }

  #set(key: string, value: string): void {
    const file = `/proc/sys/net/ipv6/conf/${key}`
    run('ip', ['netns', 'exec', this.namespace, 'sh', '-c', `echo ${value} > ${file}`])
  }
}
