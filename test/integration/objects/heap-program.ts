/** A holder whose heap the test limits or measures. */
import { randomBytes } from 'node:crypto'
import { Cluster, RequestFailed } from 'folkmoot'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { eventually } from '../../support/eventually.ts'
import { addressOf, DETECTING } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'
import { keysOf, PATIENT, sumOf } from './instance.ts'

interface Page {
  text: string
  isMarked: boolean
}

const CALLS_IN_FLIGHT = 20
const warnings: string[] = []
let cluster: Cluster
let storage: ObjectStorage | undefined
let alarms = 0

function pagesOf(name: string, isStored: boolean, idleTimeout?: number) {
  return objects(cluster, name, {
    storage: isStored ? storage : undefined,
    idleTimeout,
    initial: { text: '', isMarked: true } as Page,
    methods: {
      size: ({ text }) => text.length,
      write: (page, text: string) => void Object.assign(page, { text }),
      forget() {
        this.forget()
      },
    },
    alarmAt: ({ isMarked }) => (isMarked ? undefined : 0),
    alarm(page) {
      page.isMarked = true
      alarms += 1
    },
  })
}

const kinds: ReturnType<typeof pagesOf>[] = []
/** The keys take turns among the kinds. */
const pageOf = (index: number) => kinds[index % kinds.length].get(`쪽${index}`, PATIENT)

async function forEach(count: number, call: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const loop = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: CALLS_IN_FLIGHT }, loop))
}

function usedHeap(): number {
  if (gc === undefined) throw new Error('start this program with --expose-gc')
  gc()
  return process.memoryUsage().heapUsed
}

const functions = {
  async start(url: string | undefined, seeds: string[] = []): Promise<string> {
    const note = (line: string): void => void warnings.push(line)
    const logger = { debug() {}, info() {}, warn: note, error: note }
    const nodeName = `process-${process.pid}`
    cluster = await Cluster.create({
      ...DETECTING,
      nodeName,
      bind: '127.0.0.1:0',
      threads: 'one',
      logger,
      seeds,
    })
    if (url !== undefined) storage = postgres(new pg.Pool({ connectionString: url })).storage
    return addressOf(cluster)
  },

  /** The first call of a stored kind creates the table. */
  async hold(name: string, isStored: boolean, idleTimeout?: number): Promise<void> {
    const kind = pagesOf(name, isStored, idleTimeout)
    kinds.push(kind)
    await kind.get('first', PATIENT).size()
  },

  /** The watches last as long as the process. */
  async watch(count: number): Promise<void> {
    await Promise.all(keysOf(count).map((key) => kinds[0].watch(key).size().next()))
  },

  /** Returns the different sizes. */
  async read(count: number): Promise<number[]> {
    const sizes = new Set<number>()
    await forEach(count, async (index) => sizes.add(await pageOf(index).size()))
    return [...sizes]
  },

  /** It stops at the first failure. Returns the indexes that were written, and the failures. */
  async write(count: number, length: number) {
    const written: number[] = []
    const failures: string[] = []
    const text = randomBytes(length / 2).toString('hex')
    await forEach(count, async (index) => {
      if (failures.length > 0) return
      try {
        await pageOf(index).write(text)
        written.push(index)
      } catch (error) {
        if (!(error instanceof RequestFailed)) throw error
        failures.push(`${error.reason}, mayHaveRun: ${error.mayHaveRun}`)
      }
    })
    return { written, failures }
  },

  forget: (indexes: number[]) => forEach(indexes.length, (i) => pageOf(indexes[i]).forget()),

  async sizesOf(indexes: number[]): Promise<number[]> {
    const sizes = new Set<number>()
    await forEach(indexes.length, async (i) => sizes.add(await pageOf(indexes[i]).size()))
    return [...sizes]
  },

  /** Calls new keys of 200 bytes. Returns by how many bytes each has grown the heap, once all have closed. */
  async bytesPerClosedKey(kind: number, method: 'size' | 'write', count: number): Promise<number> {
    const before = usedHeap()
    await forEach(count, () => kinds[kind].get(randomBytes(100).toString('hex'), PATIENT)[method]('안녕'))
    await eventually('all objects have closed', async () => (await sumOf(cluster, 'open')) === 0)
    return (usedHeap() - before) / count
  },

  alarms: () => alarms,
  warnings: () => warnings,
  metric: (name: string) => sumOf(cluster, name),
}

export type HeapFunctions = typeof functions

serveCalls(functions)
