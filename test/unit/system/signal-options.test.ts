import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SignalSettings, validateSignalOptions } from '../../../src/system/signal-options.ts'

const until = () => undefined
const promise = Promise.resolve()
const DEFAULTS: SignalSettings = {
  signals: undefined,
  drain: {},
  ended: undefined,
  servers: [],
  closeDelay: 0,
}

/** The options, how their settings differ from the defaults, and their warning. */
const CASES: Record<string, [unknown, Partial<SignalSettings>, RegExp?]> = {
  'no options': [{}, {}],
  'all options': [
    { signals: ['SIGTERM', 'SIGBREAK'], drain: { until, deadline: 0 }, ended: until },
    { signals: ['SIGTERM', 'SIGBREAK'], drain: { until, deadline: 0 }, ended: until },
  ],
  'undefined options': [{ signals: undefined, drain: { until: undefined, deadline: undefined } }, {}],
  'no drain': [{ drain: false }, { drain: undefined }],
  'null for the options': [null, {}, /must be an object/],
  'a function for the options': [until, {}, /must be an object/],
  'an unknown option': [{ end: until }, {}, /option end is ignored/],
  'an unknown option of the drain': [{ drain: { until, wait: 1 } }, { drain: { until } }, /option wait/],
  'a deadline as a string': [
    { drain: { deadline: '25000' } },
    { drain: { deadline: 25_000 } },
    /Using 25000/,
  ],
  'an empty deadline': [{ drain: { deadline: '' } }, { drain: { deadline: undefined } }, /the default/],
  'a deadline of NaN': [
    { drain: { deadline: Number.NaN } },
    { drain: { deadline: undefined } },
    /the default/,
  ],
  'an endless deadline': [
    { drain: { deadline: Infinity } },
    { drain: { deadline: 86_400_000 } },
    /Using 864/,
  ],
  'timeout for deadline': [{ drain: { timeout: 5 } }, { drain: { deadline: 5 } }, /called deadline/],
  'until at the top': [{ until }, { drain: { until } }, /until belongs in the option drain/],
  'a function for the drain': [{ drain: until }, { drain: { until } }, /drain must be/],
  'a promise for the drain': [{ drain: promise }, { drain: { until: promise } }, /drain must be/],
  'a number for the drain': [{ drain: 5 }, { drain: { deadline: 5 } }, /drain must be/],
  'the string false for the drain': [{ drain: 'false' }, { drain: undefined }, /drain must be/],
  'an object for until': [{ drain: { until: {} } }, {}, /until is ignored/],
  'a string for ended': [{ ended: 'exit' }, {}, /ended is ignored/],
  'a string for the signals': [{ signals: 'SIGINT,SIGTERM' }, { signals: ['SIGINT', 'SIGTERM'] }, /a list/],
  'a number for the signals': [{ signals: 15 }, {}, /a list/],
  'a signal without its prefix': [{ signals: ['term'] }, { signals: ['SIGTERM'] }, /Using SIGTERM/],
  'SIGKILL as a signal': [{ signals: ['SIGKILL', 'SIGINT'] }, { signals: ['SIGINT'] }, /no process can/],
  'another event as a signal': [{ signals: ['beforeExit'] }, { signals: ['beforeExit'] }, /no signal/],
}

for (const [name, [options, settings, warning = /^$/]] of Object.entries(CASES))
  test(`accepts ${name}`, () => {
    const warnings: string[] = []
    const checked = validateSignalOptions(options, (line) => warnings.push(line))
    assert.deepEqual(checked, { ...DEFAULTS, ...settings })
    assert.match(warnings.join('\n'), warning)
  })
