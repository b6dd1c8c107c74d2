/** The configuration of the agent from files and flags. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConfigFiles, changesNeedingRestart, configure } from '../../../../src/agent/config/config.ts'
import { ConfigError, readLayer } from '../../../../src/agent/config/config-files.ts'
import { agentFlags } from '../../../../src/agent/config/settings.ts'
import { withPort } from '../../../../src/agent/go/addresses.ts'
import { parseFlags } from '../../../../src/agent/go/flags.ts'

function filesOf(tree: Record<string, string>): ConfigFiles {
  return {
    read: (path) => {
      if (!Object.hasOwn(tree, path)) throw new Error(`open ${path}: no such file or directory`)
      return tree[path]
    },
    list: (path) => {
      const names = Object.keys(tree).filter((file) => file.startsWith(`${path}/`))
      return names.length === 0 ? undefined : names.map((file) => file.slice(path.length + 1))
    },
  }
}

function config(args: string[], tree: Record<string, string> = {}) {
  return configure(parseFlags(agentFlags(), args), filesOf(tree), 'host-1')
}

test("uses the defaults of Serf's agent", () => {
  const { cluster, rpcAddr, level, retryInterval, leaveOnTerminate, shown } = config([])
  assert.equal(cluster.nodeName, 'host-1')
  assert.equal(cluster.protocolVersion, 5)
  assert.equal(cluster.profile, 'lan')
  assert.equal(cluster.compression, true)
  assert.deepEqual([cluster.coalescePeriod, cluster.quiescentPeriod], [3_000, 1_000])
  assert.deepEqual(
    [rpcAddr, level, retryInterval, leaveOnTerminate],
    ['127.0.0.1:7373', 'INFO', 30_000, false],
  )
  assert.equal(shown.bind, '0.0.0.0:7946')
})

const RELOADED = {
  log_level: 'ERR',
  event_handlers: ['true'],
  tags: { zone: 'b' },
  role: 'db',
  leave_on_terminate: true,
  skip_leave_on_interrupt: true,
}
for (const [change, before, after, names] of [
  ['an added setting', {}, { replay_on_join: true }, ['replay_on_join']],
  ['a removed setting', { expect: 3 }, {}, ['expect']],
  ['another list', { retry_join: ['a'] }, { retry_join: ['b'] }, ['retry_join']],
  ['the same list', { retry_join: ['a'] }, { retry_join: ['a'] }, []],
  ['the same duration', { retry_interval: '60s' }, { retry_interval: '1m' }, []],
  ['empty values', {}, { retry_join: [], label: '', replay_on_join: false }, []],
  ['a setting that a flag overrides', { node_name: 'a' }, { node_name: 'b' }, []],
  ['a setting without an effect', {}, { enable_compression: true }, []],
  ['the settings that it applies', {}, RELOADED, []],
] as const)
  test(`a reload needs ${names.length > 0 ? 'a' : 'no'} restart for ${change}`, () => {
    const [running, reloaded] = [before, after].map((settings) =>
      config(['-node=n1', '-config-file=a.json'], { 'a.json': JSON.stringify(settings) }),
    )
    assert.deepEqual(changesNeedingRestart(running, reloaded), names)
  })

test('adds port 7946 to a bind address without a port', () => {
  assert.equal(withPort('0.0.0.0', 7946), '0.0.0.0:7946')
  assert.equal(withPort('0.0.0.0:1234', 7946), '0.0.0.0:1234')
  assert.equal(withPort('[::1]', 7946), '[::1]:7946')
  assert.equal(withPort('::1', 7946), '[::1]:7946')
  assert.equal(withPort('[::1]:1', 7946), '[::1]:1')
})

test('decodes every key of a configuration file', () => {
  const file = JSON.stringify({
    node_name: 'foo',
    bind: '127.0.0.2',
    replay_on_join: true,
    leave_on_terminate: true,
    skip_leave_on_interrupt: true,
    tags: { foo: 'bar', test: 'qux' },
    discover: 'foobar',
    reconnect_interval: '15s',
    reconnect_timeout: '48h',
    tombstone_timeout: '36h',
    rpc_auth: 'foobar',
    disable_name_resolution: true,
    enable_syslog: true,
    syslog_facility: 'LOCAL4',
    retry_max_attempts: 5,
    retry_interval: '60s',
    broadcast_timeout: '10s',
    restart_grace: '4s',
    retry_join: ['127.0.0.1'],
    rejoin_after_leave: true,
    snapshot_path: '/tmp/s',
    statsite_addr: '127.0.0.1:8123',
    statsd_addr: '127.0.0.1:8125',
    query_response_size_limit: 123,
    query_size_limit: 456,
    udp_buffer_size: 8_192,
  })
  const found = config(['-config-file=/a.json'], { '/a.json': file })
  const { cluster } = found
  assert.equal(cluster.nodeName, 'foo')
  assert.equal(cluster.restartGrace, 4_000)
  assert.equal(cluster.bind, '127.0.0.2:7946')
  assert.deepEqual({ ...cluster.tags }, { foo: 'bar', test: 'qux' })
  assert.deepEqual(
    [cluster.reconnectInterval, cluster.reconnectTimeout, cluster.tombstoneTimeout],
    [15_000, 172_800_000, 129_600_000],
  )
  assert.deepEqual(
    [cluster.querySizeLimit, cluster.queryResponseSizeLimit, cluster.broadcastTimeout, cluster.udpBufferSize],
    [456, 123, 10_000, 8_192],
  )
  const told = ['nameConflictResolution', 'rejoinAfterLeave', 'protocolVersion'].map((name) =>
    Reflect.get(cluster, name),
  )
  assert.deepEqual(told, [false, true, 5])
  assert.deepEqual([found.rpcAuth, found.discover, found.syslogFacility], ['foobar', 'foobar', 'LOCAL4'])
  assert.deepEqual([found.replay, found.leaveOnTerminate, found.skipLeaveOnInterrupt], [true, true, true])
  assert.deepEqual([found.retryJoin, found.retryMax, found.retryInterval], [['127.0.0.1'], 5, 60_000])
  assert.deepEqual([found.statsiteAddr, found.statsdAddr], ['127.0.0.1:8123', '127.0.0.1:8125'])
})

test("merges configuration files as Serf's agent does", () => {
  const tree = {
    '/a.json':
      '{"node_name":"a","protocol":4,"event_handlers":["a"],"start_join":["a"],"retry_join":["a"],"replay_on_join":true,"tags":{"x":"1","y":"1"}}',
    '/b.json':
      '{"node_name":"","protocol":-1,"event_handlers":["b"],"start_join":["b"],"retry_join":["b"],"replay_on_join":false,"tags":{"y":"2"}}',
  }
  const found = config(['-config-file=/a.json', '-config-file=/b.json', '-event-handler=c', '-tag=z=3'], tree)
  assert.equal(found.cluster.nodeName, 'a')
  assert.equal(found.cluster.protocolVersion, 4)
  assert.deepEqual(
    found.handlers.map(({ script }) => script),
    ['a', 'b', 'c'],
  )
  assert.deepEqual(
    [found.startJoin, found.retryJoin],
    [
      ['a', 'b'],
      ['a', 'b'],
    ],
  )
  assert.equal(found.replay, true)
  assert.deepEqual({ ...found.cluster.tags }, { x: '1', y: '2', z: '3' })
})

test('reads a file of any name, and the *.json files of a folder by name', () => {
  const tree = {
    '/d/b.json': '{"node_name":"b"}',
    '/d/a.json': '{"node_name":"a"}',
    '/d/z.txt': '{"node_name":"z"}',
    '/x.conf': '{"bind":"127.0.0.9"}',
  }
  const { cluster } = config(['-config-dir=/d', '-config-file=/x.conf'], tree)
  assert.deepEqual([cluster.nodeName, cluster.bind], ['b', '127.0.0.9:7946'])
})

test('prefers the file or folder that is given last, by either flag', () => {
  const tree = { '/d/b.json': '{"node_name":"folder"}', '/x.json': '{"node_name":"file"}' }
  assert.equal(config(['-config-dir=/d', '-config-file=/x.json'], tree).cluster.nodeName, 'file')
  assert.equal(config(['-config-file=/x.json', '-config-dir=/d'], tree).cluster.nodeName, 'folder')
})

const REFUSED: [string[], Record<string, string>, RegExp][] = [
  [['-config-file=/none'], {}, /^Error reading '\/none': open \/none: no such file or directory$/],
  [
    ['-config-file=/a'],
    { '/a': '{"unknown_x":1,"zz":2}' },
    /^Error decoding '\/a': 1 error\(s\) decoding:\n\n\* '' has invalid keys: unknown_x, zz$/,
  ],
  [
    ['-config-file=/a'],
    { '/a': '{"retry_interval":5}' },
    /'retry_interval' expected type 'string', got unconvertible type 'float64', value: '5'/,
  ],
  [['-config-file=/a'], { '/a': '{"tags":{"a":1}}' }, /'tags\[a\]' expected type 'string'/],
  [
    ['-config-file=/a'],
    { '/a': '{"start_join":"x"}' },
    /'start_join': source data must be an array or slice, got string/,
  ],
  [['-config-file=/a'], { '/a': '[]' }, /'' expected a map, got 'slice'/],
  [['-config-file=/a'], { '/a': '{"retry_interval":"5"}' }, /time: missing unit in duration "5"/],
  [['-config-file=/a'], { '/a': '' }, /'\/a': the file is empty/],
  [['-config-file=/a'], { '/a': '{"node_name"' }, /^Error decoding '\/a': /],
  [['-event-handler=foo=bar.sh'], {}, /^Invalid event script: Event 'foo' invoking 'bar.sh'$/],
  [['-profile=bogus'], {}, /^Unknown profile: bogus$/],
  [['-tag=foo'], {}, /^Error: Invalid tag: 'foo'$/],
  [['-config-file=/a'], { '/a': '{"http_token":"two words"}' }, /^Invalid http_token/],
]
for (const [args, tree, why] of REFUSED) {
  test(`rejects ${args.join(' ')} ${Object.values(tree).join()}`, () => {
    assert.throws(() => config(args, tree), { message: why })
  })
}

test('reads the JSON of files as leniently as Go', () => {
  const layer = readLayer('/a', '{"Node_Name":"n","bind":null,"retry_max_attempts":2.9} trailing "}')
  assert.deepEqual(
    [layer.text('node_name'), layer.text('bind'), layer.int('retry_max_attempts')],
    ['n', '', 2],
  )
  assert.throws(() => readLayer('/a', '{"-":1}'), ConfigError)
})

test('warns of deprecated, too low and useless settings', () => {
  const found = config(['-role=db', '-retry-interval=10ms', '-broadcast-timeout=1ms', '-rejoin'])
  assert.equal(found.cluster.tags?.role, 'db')
  assert.deepEqual([found.retryInterval, found.cluster.broadcastTimeout], [1_000, 1_000])
  assert.deepEqual(found.notices.sort(), [
    "Deprecation warning: 'Role' has been replaced with 'Tags'",
    "Warning: 'BroadcastTimeout' is too low. Setting to 1s",
    "Warning: 'RejoinAfterLeave' enabled without snapshot file",
    "Warning: 'RetryInterval' is too low. Setting to 1s",
  ])
})

test('keeps trying the addresses of joins unless that is disabled', () => {
  assert.equal(config([]).cluster.rejoin, undefined)
  const file = { '/a': '{"disable_seed_retry":true}' }
  for (const found of [config(['-disable-seed-retry']), config(['-config-file=/a'], file)])
    assert.deepEqual(found.cluster.rejoin, { keepSeeds: false })
})

test('reads the settings of mDNS, and rejects useless ones', () => {
  const file = { '/a': JSON.stringify({ discover: 'clu', mdns: { interface: 'eth7', disable_ipv6: true } }) }
  assert.deepEqual(config(['-config-file=/a'], file).mdns, {
    interface: 'eth7',
    disableIPv4: false,
    disableIPv6: true,
  })
  assert.equal(config(['-config-file=/a', '-mdns-iface=eth8'], file).mdns.interface, 'eth8')
  assert.throws(
    () => config(['-mdns-iface=eth7']),
    /^ConfigError: mDNS interface specified without enabling mDNS discovery$/,
  )
  assert.throws(() => config(['-config-file=/a', '-mdns-disable-ipv4'], file), ConfigError)
  assert.throws(() => readLayer('/a', '{"mdns":{"other":1}}'), /invalid keys: mdns_other/)
})

test('reports an unknown log level separately, since a reload ignores it', () => {
  const { level, levelProblem } = config(['-log-level=bogus'])
  assert.deepEqual(
    [level, levelProblem],
    ['INFO', 'Invalid log level: BOGUS. Valid log levels are: [TRACE DEBUG INFO WARN ERR]'],
  )
  assert.equal(config(['-log-level=warn']).levelProblem, '')
})
