import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import { createServer as createTcpServer } from 'node:net'
import { test } from 'node:test'
import { type SignalSettings, validateSignalOptions } from '../../../src/system/signal-options.ts'

const until = () => undefined
const promise = Promise.resolve()
const [server, otherServer] = [createServer(), createHttp2Server()]
const servers = [server]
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
  'a server with a delay': [
    { server, closeDelay: 5_000 },
    { servers, closeDelay: 5_000 },
  ],
  'a list of servers': [{ server: [server, otherServer] }, { servers: [server, otherServer] }],
  'a set of servers': [{ server: new Set([server]) }, { servers }],
  'an application of Fastify': [{ server: { server, addHook: until } }, { servers }, /Using its property/],
  'an application of Express': [{ server: Object.assign(() => 0, { listen: until }) }, {}, /app\.listen/],
  'a TCP server in the list': [{ server: [createTcpServer(), server] }, { servers }, /value is ignored/],
  'null for the server': [{ server: null, closeDelay: 5 }, {}, /^[^\n]*value is ignored$/],
  'servers for server': [{ servers }, {}, /option servers is ignored/],
  'the server in the drain': [{ drain: { server } }, {}, /option server is ignored/],
  'a delay without a server': [{ closeDelay: 5 }, {}, /needs the option server/],
  'a delay as a string': [{ server, closeDelay: '5000' }, { servers, closeDelay: 5_000 }, /Using 5000$/],
  'a delay with a unit': [{ server, closeDelay: '5s' }, { servers }, /closeDelay must be .* Using 0$/],
  'a negative delay': [{ server, closeDelay: -1 }, { servers }, /Using 0$/],
  'a delay as long as the default deadline': [
    { server, closeDelay: 20_000 },
    { servers, closeDelay: 20_000 },
    /no time .* deadline of 20000 ms/,
  ],
  'a long delay with a longer deadline': [
    { server, closeDelay: 30_000, drain: { deadline: 60_000 } },
    { servers, closeDelay: 30_000, drain: { deadline: 60_000 } },
  ],
  'a long delay with a getter for the deadline': [
    { server, closeDelay: 30_000, drain: Object.defineProperty({}, 'deadline', { get: () => 60_000 }) },
    { servers, closeDelay: 30_000 },
  ],
  'a server with a deadline of 0': [
    { server, drain: { deadline: 0 } },
    { servers, drain: { deadline: 0 } },
  ],
}

for (const [name, [options, settings, warning = /^$/]] of Object.entries(CASES))
  test(`accepts ${name}`, () => {
    const warnings: string[] = []
    const checked = validateSignalOptions(options, (line) => warnings.push(line))
    assert.deepEqual(checked, { ...DEFAULTS, ...settings })
    assert.match(warnings.join('\n'), warning)
  })
