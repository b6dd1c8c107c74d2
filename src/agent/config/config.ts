/**
 * The configuration of the agent, from flags and files to the options of the cluster and the
 * settings of the agent itself.
 */

import { validateKeyVariable } from '../../options/encryption.ts'
import type { ClusterOptions } from '../../options/options.ts'
import { messageOf } from '../../util/error-text.ts'
import { type HandlerSpec, isValid, parseHandler } from '../event-filters.ts'
import { withPort } from '../go/addresses.ts'
import type { Flags } from '../go/flags.ts'
import { tagsOf } from '../go/flags.ts'
import { LEVELS, type Level, levelOf } from '../log.ts'
import { ConfigError, ConfigLayer, durationOf, readLayer } from './config-files.ts'
import { isSetting, RELOADED_SETTINGS, SETTINGS, type SettingName } from './settings.ts'

const NS_PER_MS = 1_000_000n
const MIN_INTERVAL_NS = 1_000_000_000n
const DEFAULT_PORT = 7946
/** The gossip port of Consul's agents, and their Serf protocol. */
const CONSUL_PORT = 8301
const CONSUL_PROTOCOL = 4
/** Coalescing and the time for a leave are fixed, as in Serf's agent. */
const COALESCE = {
  coalescePeriod: 3_000,
  quiescentPeriod: 1_000,
  userCoalescePeriod: 3_000,
  userQuiescentPeriod: 1_000,
}

/** Reads configuration files. */
export interface ConfigFiles {
  /** The text of a file. Throws with the reason of the system. */
  read(path: string): string
  /** The names in a directory; undefined if it is not a directory. */
  list(path: string): string[] | undefined
}

export interface AgentConfig {
  /** The merged files and flags, without defaults. */
  settings: ConfigLayer
  cluster: ClusterOptions
  /** The keys of FOLKMOOT_KEY, which the member uses without `encrypt_key`. */
  variableKeys: readonly Uint8Array[]
  level: Level
  /**
   * The error about an invalid log level; empty if it is valid. A reload continues
   * without the level.
   */
  levelProblem: string
  handlers: HandlerSpec[]
  startJoin: readonly string[]
  retryJoin: readonly string[]
  /** Milliseconds. */
  retryInterval: number
  retryMax: number
  replay: boolean
  rpcAddr: string
  rpcAuth: string
  leaveOnTerminate: boolean
  skipLeaveOnInterrupt: boolean
  discover: string
  mdns: { interface: string; disableIPv4: boolean; disableIPv6: boolean }
  /** The network interface to listen on; empty if none is set. */
  interface: string
  syslogFacility: string
  statsdAddr: string
  statsiteAddr: string
  expect: number
  httpAddr: string
  httpToken: string
  /** Milliseconds; Infinity for no limit. */
  handlerTimeout: number
  /** Concurrent runs of each handler. 0: one run at a time of all handlers together. */
  handlerConcurrency: number
  logFormat: 'text' | 'json'
  /** The datacenter of the Consul servers whose pool the agent joins as a node; empty for none. */
  consul: string
  /** Values for the banner, as configured. */
  shown: {
    bind: string
    advertise: string
    profile: string
    encrypted: boolean
    snapshot: boolean
    compression: boolean
  }
  /** Warnings for the console. */
  notices: string[]
}

/** `keyVariable` is the value of FOLKMOOT_KEY. Throws ConfigError. */
export function configure(flags: Flags, files: ConfigFiles, hostName: string, keyVariable = ''): AgentConfig {
  const layer = layersOf(flags, files)
  const notices: string[] = []
  const tags = ownTags(layer, notices)
  const retryInterval = Number(
    atLeast(layer, 'retry_interval', 30_000n * NS_PER_MS, 'RetryInterval', notices) / NS_PER_MS,
  )
  const level = levelOf(layer.text('log_level') || 'INFO')
  const handlers = layer.list('event_handlers').flatMap(parseHandler)
  for (const { filter, script } of handlers) {
    if (!isValid(filter))
      throw new ConfigError(`Invalid event script: Event '${filter.kind}' invoking '${script}'`)
  }
  const consul = layer.text('consul')
  if (consul !== '' && layer.text('node_name') === '')
    throw new ConfigError('-consul needs -node: the host name belongs to the Consul agent of this host')
  const bind = withPort(layer.text('bind') || '0.0.0.0', portOf(layer))
  const nodeName = layer.text('node_name') || hostName
  const compression = !flags.isSet('disable-compression')
  const cluster = clusterOptions(layer, { nodeName, tags, bind, compression, notices })
  const variableKeys = cluster.encryptionKeys === undefined ? keysOf(keyVariable) : []
  const encrypted =
    layer.text('encrypt_key') !== '' || layer.text('keyring_file') !== '' || variableKeys.length > 0
  notices.push(...emptyFlagWarnings(flags, cluster, encrypted))
  if (layer.isSet('rejoin_after_leave') && layer.text('snapshot_path') === '') {
    notices.push("Warning: 'RejoinAfterLeave' enabled without snapshot file")
  }
  return {
    settings: layer,
    cluster,
    variableKeys,
    level: level ?? 'INFO',
    levelProblem: level === undefined ? wrongLevel(layer.text('log_level')) : '',
    handlers,
    startJoin: layer.list('start_join'),
    retryJoin: layer.list('retry_join'),
    retryInterval,
    retryMax: layer.int('retry_max_attempts'),
    replay: layer.isSet('replay_on_join'),
    rpcAddr: layer.text('rpc_addr') || '127.0.0.1:7373',
    rpcAuth: layer.text('rpc_auth'),
    // Consul shows an agent that ends without a leave as critical, for days.
    leaveOnTerminate: layer.isSet('leave_on_terminate') || consul !== '',
    skipLeaveOnInterrupt: layer.isSet('skip_leave_on_interrupt'),
    discover: layer.text('discover'),
    mdns: mdnsOf(layer),
    interface: layer.text('interface'),
    syslogFacility: layer.isSet('enable_syslog') ? layer.text('syslog_facility') || 'LOCAL0' : '',
    statsdAddr: layer.text('statsd_addr'),
    statsiteAddr: layer.text('statsite_addr'),
    expect: layer.int('expect'),
    httpAddr: layer.text('http_addr'),
    httpToken: httpToken(layer),
    handlerTimeout: handlerTimeout(layer, flags),
    handlerConcurrency: Math.max(0, layer.int('handler_concurrency')),
    logFormat: logFormat(layer),
    consul,
    shown: {
      bind,
      advertise: layer.text('advertise') === '' ? '' : withPort(layer.text('advertise'), portOf(layer)),
      profile: layer.text('profile') || 'lan',
      encrypted,
      snapshot: layer.text('snapshot_path') !== '',
      compression,
    },
    notices,
  }
}

/** The changed settings that only a restart applies. `enable_compression` never has an effect. */
export function changesNeedingRestart(running: AgentConfig, reloaded: AgentConfig): SettingName[] {
  return Object.keys(SETTINGS)
    .filter(isSetting)
    .filter((name) => !RELOADED_SETTINGS.includes(name) && name !== 'enable_compression')
    .filter((name) => running.settings.differsFrom(reloaded.settings, name))
}

/**
 * As in Serf, an empty flag counts as absent, since scripts pass optional settings in that way. But a
 * variable that is unset by mistake must not silently remove the protection of the cluster.
 */
function emptyFlagWarnings(flags: Flags, { label }: ClusterOptions, encrypted: boolean): string[] {
  const warn = (flag: string, effect: string) =>
    flags.has(flag)
      ? [`Warning: -${flag} is empty, so this member ${effect}. Omit the flag if that is intended`]
      : []
  const keyFlags = encrypted ? [] : ['encrypt', 'keyring-file']
  return [
    ...keyFlags.flatMap((flag) => warn(flag, 'does not encrypt its traffic')),
    ...(label === undefined ? warn('label', 'has no label') : []),
  ]
}

function keysOf(keyVariable: string): Uint8Array[] {
  try {
    return validateKeyVariable(keyVariable)
  } catch (error) {
    throw new ConfigError(`Invalid encryption key: ${messageOf(error)}`)
  }
}

function wrongLevel(given: string): string {
  return `Invalid log level: ${given.toUpperCase()}. Valid log levels are: [${LEVELS.join(' ')}]`
}

function layersOf(flags: Flags, files: ConfigFiles): ConfigLayer {
  const paths = flags.inOrder('config-file', 'config-dir')
  const layers = paths.flatMap((path) => layersAt(path, files))
  return [...layers, flagLayer(flags)].reduce((under, later) => under.under(later), new ConfigLayer())
}

function layersAt(path: string, files: ConfigFiles): ConfigLayer[] {
  const names = files.list(path)
  const paths =
    names === undefined
      ? [path]
      : names
          .filter((name) => name.endsWith('.json'))
          .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
          .map((name) => `${path}/${name}`)
  return paths.map((file) => {
    let text: string
    try {
      text = files.read(file)
    } catch (error) {
      throw new ConfigError(`Error reading '${file}': ${messageOf(error)}`)
    }
    return readLayer(file, text)
  })
}

function flagLayer(flags: Flags): ConfigLayer {
  const layer = new ConfigLayer()
  for (const [key, { kind, flag }] of Object.entries(SETTINGS)) {
    if (flag === '' || !flags.has(flag) || !isSetting(key)) continue
    const name: SettingName = key
    if (kind === 'text') layer.set(name, flags.text(flag))
    else if (kind === 'bool') layer.set(name, flags.isSet(flag))
    else if (kind === 'int') layer.set(name, flags.int(flag, 0))
    // The flag parser treats durations as strings, so that they fail with the configuration's
    // errors.
    else if (kind === 'duration')
      layer.set(
        name,
        durationOf(flags.text(flag), (reason) => new ConfigError(`Error: ${reason}`)),
      )
    else if (kind === 'list') layer.set(name, flags.texts(flag))
    else layer.set(name, tagsOf(flags.texts(flag)))
  }
  return layer
}

function ownTags(layer: ConfigLayer, notices: string[]): Record<string, string> {
  const tags: Record<string, string> = { ...layer.tags('tags') }
  if (layer.text('role') !== '') {
    notices.push("Deprecation warning: 'Role' has been replaced with 'Tags'")
    tags.role = layer.text('role')
  }
  return tags
}

function atLeast(
  layer: ConfigLayer,
  name: SettingName,
  fallback: bigint,
  shown: string,
  notices: string[],
): bigint {
  const given = layer.duration(name) || fallback
  if (given >= MIN_INTERVAL_NS) return given
  notices.push(`Warning: '${shown}' is too low. Setting to 1s`)
  return MIN_INTERVAL_NS
}

interface Parts {
  nodeName: string
  tags: Record<string, string>
  bind: string
  compression: boolean
  notices: string[]
}

const PROFILES = ['lan', 'wan', 'local'] as const

function clusterOptions(
  layer: ConfigLayer,
  { nodeName, tags, bind, compression, notices }: Parts,
): ClusterOptions {
  const named = layer.text('profile') || 'lan'
  const profile = PROFILES.find((known) => known === named)
  if (profile === undefined) throw new ConfigError(`Unknown profile: ${named}`)
  const options: ClusterOptions = {
    nodeName,
    tags,
    bind,
    profile,
    compression,
    // Serf stores it in a byte, so higher numbers wrap around.
    protocolVersion: layer.int('protocol') > 0 ? layer.int('protocol') % 256 : defaultProtocol(layer),
    broadcastTimeout: Number(
      atLeast(layer, 'broadcast_timeout', 5_000n * NS_PER_MS, 'BroadcastTimeout', notices) / NS_PER_MS,
    ),
    ...COALESCE,
  }
  const texts: [SettingName, (text: string) => void][] = [
    ['advertise', (text) => Object.assign(options, { advertise: withPort(text, portOf(layer)) })],
    ['encrypt_key', (text) => Object.assign(options, { encryptionKeys: [text] })],
    ['keyring_file', (text) => Object.assign(options, { keyringFile: text })],
    ['snapshot_path', (text) => Object.assign(options, { snapshotPath: text })],
    ['tags_file', (text) => Object.assign(options, { tagsFile: text })],
    ['label', (text) => Object.assign(options, { label: text })],
  ]
  for (const [name, take] of texts) if (layer.text(name) !== '') take(layer.text(name))
  const flags: [SettingName, object][] = [
    ['rejoin_after_leave', { rejoinAfterLeave: true }],
    ['disable_coordinates', { coordinates: false }],
    ['disable_name_resolution', { nameConflictResolution: false }],
    ['validate_node_names', { validateNodeNames: true }],
    ['skip_inbound_label_check', { skipInboundLabelCheck: true }],
    ['trusted_network', { trustedNetwork: true }],
    ['no_verify_incoming', { verifyIncoming: false }],
    ['no_verify_outgoing', { verifyOutgoing: false }],
    ['disable_seed_retry', { rejoin: { keepSeeds: false } }],
  ]
  for (const [name, change] of flags) if (layer.isSet(name)) Object.assign(options, change)
  const numbers: [SettingName, string][] = [
    ['query_size_limit', 'querySizeLimit'],
    ['query_response_size_limit', 'queryResponseSizeLimit'],
    ['user_event_size_limit', 'userEventSizeLimit'],
    ['udp_buffer_size', 'udpBufferSize'],
  ]
  for (const [name, option] of numbers)
    if (layer.int(name) > 0) Object.assign(options, { [option]: layer.int(name) })
  const times: [SettingName, string][] = [
    ['reconnect_interval', 'reconnectInterval'],
    ['reconnect_timeout', 'reconnectTimeout'],
    ['restart_grace', 'restartGrace'],
    ['tombstone_timeout', 'tombstoneTimeout'],
  ]
  for (const [name, option] of times) {
    if (layer.duration(name) > 0n)
      Object.assign(options, { [option]: Number(layer.duration(name) / NS_PER_MS) })
  }
  return options
}

function portOf(layer: ConfigLayer): number {
  return layer.text('consul') === '' ? DEFAULT_PORT : CONSUL_PORT
}

function defaultProtocol(layer: ConfigLayer): number {
  return layer.text('consul') === '' ? 5 : CONSUL_PROTOCOL
}

function mdnsOf(layer: ConfigLayer): AgentConfig['mdns'] {
  const isOff = layer.text('discover') === ''
  if (isOff && layer.text('mdns_interface') !== '')
    throw new ConfigError('mDNS interface specified without enabling mDNS discovery')
  const disableIPv4 = layer.isSet('mdns_disable_ipv4')
  const disableIPv6 = layer.isSet('mdns_disable_ipv6')
  if (!isOff && disableIPv4 && disableIPv6)
    throw new ConfigError('mDNS discovery without IPv4 and without IPv6')
  return { interface: layer.text('mdns_interface') || layer.text('interface'), disableIPv4, disableIPv6 }
}

function handlerTimeout(layer: ConfigLayer, flags: Flags): number {
  const isGiven = flags.has('handler-timeout') && flags.text('handler-timeout') !== ''
  if (isGiven && layer.duration('handler_timeout') === 0n) return Number.POSITIVE_INFINITY
  return Number((layer.duration('handler_timeout') || 3_600_000n * NS_PER_MS) / NS_PER_MS)
}

/** Clients send the token in a header, which carries no other characters. */
function httpToken(layer: ConfigLayer): string {
  const token = layer.text('http_token')
  if (/^[!-~]*$/.test(token)) return token
  throw new ConfigError('Invalid http_token: it must have printable ASCII characters and no spaces')
}

function logFormat(layer: ConfigLayer): 'text' | 'json' {
  const format = layer.text('log_format') || 'text'
  if (format === 'text' || format === 'json') return format
  throw new ConfigError(`Unknown log format: ${format}`)
}
