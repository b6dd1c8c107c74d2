/** Each setting that has two sources is read from each alone, and from both with different values. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createHttpServer, type RequestListener, type Server } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { TLSSocket } from 'node:tls'
import { configure } from '../../src/agent/config/config.ts'
import { agentFlags, isSetting, SETTINGS } from '../../src/agent/config/settings.ts'
import { parseFlags } from '../../src/agent/go/flags.ts'
import { runScript } from '../../src/agent/process/run-script.ts'
import { serveAgent } from '../../src/agent/service/index.ts'
import { connect } from '../../src/client/index.ts'
import { type ConsulOptions, consul } from '../../src/stores/consul/index.ts'
import { heapLimit } from '../../workers/main-thread/memory-limit.ts'
import { hasPreloads, nodeOptions } from '../../workers/main-thread/node-options.ts'
import { InProcessCommand } from '../integration/cli/in-process.ts'
import { folderOf } from '../support/local.ts'
import { tolerantMember } from '../support/members.ts'
import { onWindows } from '../support/platform.ts'
import { createCertificate } from '../support/servers/certificates.ts'
import { sources } from '../support/sources.ts'

/** A source gives the first or the second of two values, or none. */
type Given = 0 | 1 | undefined

interface Setting {
  /** The environment variables among its sources. */
  readonly variables?: readonly string[]
  readonly skip?: string | false
  /** Returns which of the two values has taken effect. */
  read(t: TestContext, weaker: Given, stronger: Given): unknown
}

/** These are read from the environment alone. */
const SINGLE_SOURCE = ['CONSUL_HTTP_SSL', 'CONSUL_TLS_SERVER_NAME', 'NEXT_RUNTIME', 'SystemRoot']

const NAMES = ['first', 'second']
const KEYS = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'))
const CERTIFICATES = NAMES.map(createCertificate)

const pick = <Value>(values: readonly Value[], given: Given): Value | undefined =>
  given === undefined ? undefined : values[given]
const flagOf = (name: string, values: readonly unknown[], given: Given): string[] =>
  given === undefined ? [] : [`${name}=${values[given]}`]

function setVariable(t: TestContext, name: string, value: string | undefined): void {
  const set = (to: string | undefined) =>
    to === undefined ? Reflect.deleteProperty(process.env, name) : Reflect.set(process.env, name, to)
  const before = process.env[name]
  set(value)
  t.after(() => set(before))
}

function setNodeOptions(t: TestContext, variable: string[], flags: string[]): void {
  const before = process.execArgv
  process.execArgv = flags
  t.after(() => Object.assign(process, { execArgv: before }))
  setVariable(t, 'NODE_OPTIONS', variable.join(' '))
}

function fileWith(t: TestContext, text: string | undefined): string | undefined {
  if (text === undefined) return undefined
  const file = join(folderOf(t), 'file')
  writeFileSync(file, text)
  return file
}

function agentConfig(flags: string[], files: object[], keyVariable?: string) {
  const args = [...flags, ...files.map((_, index) => `-config-file=${index}`)]
  const contents = { read: (path: string) => JSON.stringify(files[Number(path)]), list: () => undefined }
  return configure(parseFlags(agentFlags(), args), contents, 'host', keyVariable)
}

/** Each agent has its name as its token. */
function startAgents(t: TestContext): Promise<string[]> {
  return Promise.all(
    NAMES.map(async (name) => {
      const cluster = await tolerantMember(t, { nodeName: name })
      const agent = await serveAgent(cluster, { address: '127.0.0.1:0', token: name })
      t.after(() => agent.close())
      return agent.address
    }),
  )
}

/** Tries the two values of the other half of an agent's credentials, of which one fits. */
async function acceptedOf(values: readonly string[], attempt: (value: string) => Promise<unknown>) {
  const outcomes = await Promise.allSettled(values.map(attempt))
  return outcomes.findIndex(({ status }) => status === 'fulfilled')
}

async function listMembers(flags: string[], env: Record<string, string | undefined>): Promise<void> {
  const variables = Object.entries(env).flatMap(([name, value]) => (value ? [[name, value]] : []))
  const { exit } = await new InProcessCommand(['members', ...flags], Object.fromEntries(variables)).ended
  assert.equal(exit, 0)
}

const connectOnce = async (...args: Parameters<typeof connect>) => (await connect(...args)).shutdown()

/** Its text is in capitals, since an error hides a token that the server repeats. */
const refusing =
  (textOf: (request: Parameters<RequestListener>[0]) => unknown): RequestListener =>
  (request, response) =>
    void response.writeHead(403, { connection: 'close' }).end(String(textOf(request)).toUpperCase())

async function listen(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  return `127.0.0.1:${Object(server.address()).port}`
}

/** Which of the names is in the refusal that a call gets from its server. */
async function refusalOf(t: TestContext, options: ConsulOptions): Promise<number> {
  const node = consul(await tolerantMember(t), options)
  const error = await node.lead('job', () => undefined).catch((refusal) => refusal)
  await node[Symbol.asyncDispose]()
  return NAMES.indexOf(error.detail.toLowerCase())
}

async function consulToken(t: TestContext, token?: string): Promise<number> {
  const url = await listen(t, createHttpServer(refusing(({ headers }) => headers['x-consul-token'])))
  return refusalOf(t, { url, token })
}

const SETTINGS_WITH_TWO_SOURCES: Record<string, Setting> = {
  '--max-old-space-size in NODE_OPTIONS, and as a flag': {
    variables: ['NODE_OPTIONS'],
    read(t, weaker, stronger) {
      const sizes = [64, 96]
      const flag = (given: Given) => flagOf('--max-old-space-size', sizes, given)
      setNodeOptions(t, flag(weaker), flag(stronger))
      return sizes.indexOf(heapLimit().bytes / 2 ** 20)
    },
  },
  'a loader in NODE_OPTIONS, and as a flag': {
    variables: ['NODE_OPTIONS'],
    read(t, weaker, stronger) {
      const loaders = NAMES.map((name) => `/${name}/.pnp.cjs`)
      const [variable, flags] = [weaker, stronger].map((given) => flagOf('--require', loaders, given))
      setNodeOptions(t, variable, flags)
      const { execArgv = [], env } = nodeOptions(false)
      const inherited = execArgv.filter((option) => option.startsWith('--require'))
      assert.deepEqual(inherited, [...variable, ...flags])
      assert.equal(env?.NODE_OPTIONS, '')
      assert.equal(hasPreloads(), true)
      return loaders.findIndex((loader) => inherited.at(-1)?.endsWith(loader))
    },
  },
  'FOLKMOOT_KEY, and the option encryptionKeys': {
    variables: ['FOLKMOOT_KEY'],
    async read(t, weaker, stronger) {
      setVariable(t, 'FOLKMOOT_KEY', pick(KEYS, weaker))
      const key = pick(KEYS, stronger)
      const cluster = await tolerantMember(t, { encryptionKeys: key === undefined ? undefined : [key] })
      return KEYS.indexOf(Object.keys((await cluster.keys.list()).keys).join())
    },
  },
  'FOLKMOOT_KEY, and the flag -encrypt': {
    read(_, weaker, stronger) {
      const { cluster, variableKeys } = agentConfig(
        flagOf('-encrypt', KEYS, stronger),
        [],
        pick(KEYS, weaker),
      )
      const keys = [...(cluster.encryptionKeys ?? []), ...variableKeys]
      return KEYS.indexOf(
        keys.map((key) => (typeof key === 'string' ? key : Buffer.from(key).toString('base64'))).join(),
      )
    },
  },
  'the tag role, and the setting role': {
    read(_, weaker, stronger) {
      const { cluster } = agentConfig(
        [...flagOf('-role', NAMES, stronger), ...flagOf('-tag=role', NAMES, weaker)],
        [],
      )
      return NAMES.indexOf(String(cluster.tags?.role))
    },
  },
  "the agent's environment, and the variables of an event": {
    skip: onWindows('/bin/sh'),
    async read(t, weaker, stronger) {
      setVariable(t, 'SERF_EVENT', pick(NAMES, weaker))
      const env: Record<string, string> = stronger === undefined ? {} : { SERF_EVENT: NAMES[stronger] }
      const { output } = await runScript('printf %s "$SERF_EVENT"', env, new Uint8Array(), 60_000)
      return NAMES.indexOf(Buffer.from(output).toString())
    },
  },
  'SERF_RPC_ADDR, and the flag -rpc-addr': {
    variables: ['SERF_RPC_ADDR'],
    async read(t, weaker, stronger) {
      const addresses = await startAgents(t)
      const flags = flagOf('-rpc-addr', addresses, stronger)
      return acceptedOf(NAMES, (SERF_RPC_AUTH) =>
        listMembers(flags, { SERF_RPC_ADDR: pick(addresses, weaker), SERF_RPC_AUTH }),
      )
    },
  },
  'SERF_RPC_AUTH, and the flag -rpc-auth': {
    variables: ['SERF_RPC_AUTH'],
    async read(t, weaker, stronger) {
      const flags = flagOf('-rpc-auth', NAMES, stronger)
      return acceptedOf(await startAgents(t), (SERF_RPC_ADDR) =>
        listMembers(flags, { SERF_RPC_ADDR, SERF_RPC_AUTH: pick(NAMES, weaker) }),
      )
    },
  },
  'SERF_RPC_ADDR, and the address of connect()': {
    async read(t, weaker, stronger) {
      const addresses = await startAgents(t)
      setVariable(t, 'SERF_RPC_ADDR', pick(addresses, weaker))
      return acceptedOf(NAMES, (token) => connectOnce(pick(addresses, stronger), { token }))
    },
  },
  'SERF_RPC_AUTH, and the option token': {
    async read(t, weaker, stronger) {
      setVariable(t, 'SERF_RPC_AUTH', pick(NAMES, weaker))
      const token = pick(NAMES, stronger)
      return acceptedOf(await startAgents(t), (address) => connectOnce(address, { token }))
    },
  },
  'SERF_RPC_AUTH, and the option tokenFile': {
    async read(t, weaker, stronger) {
      setVariable(t, 'SERF_RPC_AUTH', pick(NAMES, weaker))
      const tokenFile = fileWith(t, pick(NAMES, stronger))
      return acceptedOf(await startAgents(t), (address) => connectOnce(address, { tokenFile }))
    },
  },
  'CONSUL_HTTP_ADDR, and the option url': {
    variables: ['CONSUL_HTTP_ADDR'],
    async read(t, weaker, stronger) {
      const urls = await Promise.all(NAMES.map((name) => listen(t, createHttpServer(refusing(() => name)))))
      setVariable(t, 'CONSUL_HTTP_ADDR', pick(urls, weaker))
      return refusalOf(t, { url: pick(urls, stronger) })
    },
  },
  'CONSUL_HTTP_TOKEN, and CONSUL_HTTP_TOKEN_FILE': {
    variables: ['CONSUL_HTTP_TOKEN', 'CONSUL_HTTP_TOKEN_FILE'],
    read(t, weaker, stronger) {
      setVariable(t, 'CONSUL_HTTP_TOKEN', pick(NAMES, weaker))
      setVariable(t, 'CONSUL_HTTP_TOKEN_FILE', fileWith(t, pick(NAMES, stronger)))
      return consulToken(t)
    },
  },
  'CONSUL_HTTP_TOKEN, and the option token': {
    read(t, weaker, stronger) {
      setVariable(t, 'CONSUL_HTTP_TOKEN', pick(NAMES, weaker))
      return consulToken(t, pick(NAMES, stronger))
    },
  },
  'CONSUL_HTTP_TOKEN_FILE, and the option token': {
    read(t, weaker, stronger) {
      setVariable(t, 'CONSUL_HTTP_TOKEN_FILE', fileWith(t, pick(NAMES, weaker)))
      return consulToken(t, pick(NAMES, stronger))
    },
  },
  "the certificates of Consul's variables, and the option tls": {
    variables: ['CONSUL_CACERT', 'CONSUL_CLIENT_CERT', 'CONSUL_CLIENT_KEY'],
    async read(t, weaker, stronger) {
      const authority = createCertificate('server')
      const nameOfClient = refusing(
        ({ socket }) => socket instanceof TLSSocket && socket.getPeerCertificate().subject.CN,
      )
      const server = createHttpsServer(
        { ...authority, requestCert: true, rejectUnauthorized: false },
        nameOfClient,
      )
      const [ofVariables, ofOption] = [weaker, stronger].map((given) => pick(CERTIFICATES, given))
      setVariable(t, 'CONSUL_CACERT', fileWith(t, ofVariables && authority.cert))
      setVariable(t, 'CONSUL_CLIENT_CERT', fileWith(t, ofVariables?.cert))
      setVariable(t, 'CONSUL_CLIENT_KEY', fileWith(t, ofVariables?.key))
      const tls = ofOption && { ...ofOption, ca: authority.cert }
      return refusalOf(t, { url: `https://${await listen(t, server)}`, tls })
    },
  },
}

/** Valid values of the agent's settings, where the names are none. */
const AGENT_VALUES: Record<string, readonly (string | number)[]> = {
  int: [3, 4],
  duration: ['3s', '4s'],
  text: NAMES,
  encrypt_key: KEYS,
  profile: ['wan', 'local'],
  log_format: ['text', 'json'],
  udp_buffer_size: [1_200, 1_300],
}

for (const [name, { kind, flag }] of Object.entries(SETTINGS)) {
  const values = AGENT_VALUES[name] ?? AGENT_VALUES[kind]
  if (values === undefined || !isSetting(name)) continue
  const fileOf = (given: Given) => ({ node_name: 'member', discover: 'cluster', [name]: pick(values, given) })
  const indexIn = ({ settings }: ReturnType<typeof configure>): number =>
    ([0, 1] as const).findIndex(
      (given) => !settings.differsFrom(agentConfig([], [fileOf(given)]).settings, name),
    )
  SETTINGS_WITH_TWO_SOURCES[`${name} in a file, and in ${flag === '' ? 'a later one' : 'a flag'}`] = {
    read: (_, weaker, stronger) =>
      indexIn(
        flag === ''
          ? agentConfig([], [fileOf(weaker), fileOf(stronger)])
          : agentConfig(flagOf(`-${flag}`, values, stronger), [fileOf(weaker)]),
      ),
  }
}

const CASES: Record<string, [weaker: Given, stronger: Given]> = {
  'the first alone': [1, undefined],
  'the second alone': [undefined, 1],
  'the second overrides the first': [0, 1],
  'the second overrides the first with the other value': [1, 0],
}

for (const [name, { read, skip = false }] of Object.entries(SETTINGS_WITH_TWO_SOURCES))
  test(name, { skip }, async (t) => {
    for (const [title, [weaker, stronger]] of Object.entries(CASES))
      await t.test(title, async (t) => assert.equal(await read(t, weaker, stronger), stronger ?? weaker))
  })

test("the agent's lists and tags have the entries of both sources, and either one sets a switch", () => {
  const file = { start_join: ['a'], tags: { zone: 'a', rack: 'a' }, replay_on_join: true }
  const { settings } = agentConfig(['-join=b', '-tag=zone=b', '-syslog'], [file])
  assert.deepEqual(settings.list('start_join'), ['a', 'b'])
  assert.deepEqual({ ...settings.tags('tags') }, { zone: 'b', rack: 'a' })
  assert.equal(settings.isSet('replay_on_join'), true)
  assert.equal(settings.isSet('enable_syslog'), true)
})

test('each variable that the source reads is in this file', () => {
  const read = /(?<=\benv\.)[A-Z]\w+\b(?! = )|(?<=_VARIABLE = ')\w+(?=_KEY')\w*|\bCONSUL_HTTP_\w+/g
  const found = sources('src', 'workers').flatMap(({ tree }) => tree.text.match(read) ?? [])
  const listed = Object.values(SETTINGS_WITH_TWO_SOURCES).flatMap(({ variables = [] }) => variables)
  assert.deepEqual([...new Set(found)].sort(), [...new Set([...listed, ...SINGLE_SOURCE])].sort())
})
