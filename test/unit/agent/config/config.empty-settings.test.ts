/**
 * Programs and templates write `""` and `null` for what is not set, as Go does for a structure
 * without `omitempty`. Serf takes all of them.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { configure } from '../../../../src/agent/config/config.ts'
import { agentFlags } from '../../../../src/agent/config/settings.ts'
import { parseFlags } from '../../../../src/agent/go/flags.ts'
import { readTags } from '../../../../src/dispatch/files/tags-file.ts'
import { utf8 } from '../../../support/text.ts'

const config = (args: string[], text = '{}') =>
  configure(
    parseFlags(agentFlags(), [...args, '-config-file=/a']),
    { read: () => text, list: () => undefined },
    'host-1',
  )

test('takes a setting without a value for one that is not set', () => {
  const { retryInterval, handlerTimeout, cluster } = config([])
  const durations = [
    'broadcast_timeout',
    'retry_interval',
    'reconnect_interval',
    'reconnect_timeout',
    'tombstone_timeout',
    'handler_timeout',
  ]
  for (const value of ['', null]) {
    const file = JSON.stringify(Object.fromEntries(durations.map((name) => [name, value])))
    const found = config([], file)
    assert.equal(found.retryInterval, retryInterval)
    assert.equal(found.handlerTimeout, handlerTimeout)
    assert.deepEqual(found.cluster, cluster)
  }
  const found = config(['-retry-interval=', '-broadcast-timeout=', '-handler-timeout='])
  assert.equal(found.retryInterval, retryInterval)
  assert.equal(found.handlerTimeout, handlerTimeout)
  assert.deepEqual(found.cluster, cluster)
})

test('takes null in lists and tags for an empty text', () => {
  const found = config([], '{"tags":{"role":"web","rack":null},"retry_join":[null],"event_handlers":[null]}')
  assert.deepEqual({ ...found.cluster.tags }, { role: 'web', rack: '' })
  assert.deepEqual(found.retryJoin, [''])
  assert.deepEqual(readTags(utf8('{"role":"web","rack":null}'), 5), {
    role: 'web',
    rack: '',
  })
})

test('warns of an empty flag that leaves the member without a key or a label', () => {
  const key = Buffer.alloc(32, 1).toString('base64')
  const cases: [string[], object, RegExp][] = [
    [['-encrypt='], {}, /^Warning: -encrypt is empty, so this member does not encrypt[^\n]*$/],
    [['-keyring-file='], {}, /^Warning: -keyring-file is empty, so this member does not encrypt[^\n]*$/],
    [['-label='], {}, /^Warning: -label is empty, so this member has no label[^\n]*$/],
    [['-encrypt=', '-keyring-file=/keys'], {}, /^$/],
    [['-keyring-file=', '-label='], { encrypt_key: key, label: 'web' }, /^$/],
    [[], { encrypt_key: '', label: '' }, /^$/],
  ]
  for (const [args, file, notices] of cases)
    assert.match(config(args, JSON.stringify(file)).notices.join('\n'), notices)
})
