/**
 * Rotations, replaced secrets and their rollbacks. The member `web` is deployed again and again, beside
 * a member of the previous release. Both call the owners of keys all the time.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import type { ClusterOptions } from 'folkmoot'
import { fingerprint } from '../../../../src/wire/framing/keyring.ts'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { DEFAULT_LIBRARY } from '../../../support/processes/member-host.ts'
import { hostAmong, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'
import { releasedLibrary, withoutReleased } from '../../../support/released.ts'
import { allCallAll, type Instance, startInstance } from './calling-instances.ts'

const [FIRST, SECOND, ROTATED, WRONG, FRESH] = [1, 2, 3, 4, 5].map((byte) =>
  Buffer.alloc(32, byte).toString('base64'),
)

class Service {
  readonly old: Instance
  readonly #t: TestContext
  readonly #options: ClusterOptions
  #web: Instance | undefined

  private constructor(t: TestContext, old: Instance, options: ClusterOptions) {
    this.#t = t
    this.old = old
    this.#options = options
  }

  /** Both members start on the previous release. */
  static async start(t: TestContext, options: ClusterOptions): Promise<Service> {
    const bind = '127.0.0.1:0'
    const library = releasedLibrary()
    const old = await startInstance(t, {
      library,
      options: { nodeName: 'old', bind, encryptionKeys: [FIRST] },
    })
    const seeds = [await old.call('address')]
    const service = new Service(t, old, { ...options, nodeName: 'web', bind, seeds })
    await service.deploy([FIRST], library)
    return service
  }

  get web(): Instance {
    return this.#web ?? assert.fail('web is not running')
  }

  /** Replaces the process of `web`. A share is reloaded: its new process starts first. */
  async deploy(secret: string[], library = DEFAULT_LIBRARY, how: 'stop' | 'kill' = 'stop'): Promise<void> {
    const previous = this.#web
    const start = async () => {
      this.#web = await startInstance(this.#t, {
        library,
        options: this.#options,
        env: { FOLKMOOT_KEY: secret.join() },
      })
    }
    this.#web = undefined
    if (this.#options.share !== undefined) await start()
    if (how === 'stop') assert.deepEqual((await previous?.call('stop'))?.failures ?? [], [])
    await previous?.kill()
    if (this.#options.share === undefined) await start()
  }

  async uses(...keys: string[]): Promise<void> {
    const wanted = keys.map((key) => fingerprint(Buffer.from(key, 'base64')))
    await eventually(`web has the keys ${keys}`, async () =>
      isDeepStrictEqual(await this.web.call('fingerprints').catch(() => []), wanted),
    )
  }

  /** Waits until both respond to both, and returns the errors of calls since the last time. */
  async failures(): Promise<string[]> {
    await allCallAll([this.old, this.web])
    return [...(await this.old.call('takeFailures')), ...(await this.web.call('takeFailures'))]
  }
}

for (const isShared of [false, true])
  for (const hasFile of [false, true])
    test(`${isShared ? 'a share' : 'a member'} ${hasFile ? 'with' : 'without'} a keyring file`, {
      skip: withoutReleased,
    }, async (t) => {
      const service = await Service.start(t, {
        ...(isShared && { share: shareFolder(t) }),
        ...(hasFile && { keyringFile: join(folderOf(t), 'keyring.json') }),
      })
      const { old } = service
      // A process without any memory of a rotation needs the rotated key in its secret.
      const secret = isShared || hasFile ? [FIRST] : [ROTATED]
      const steps: Record<string, () => Promise<void>> = {
        async 'the secret is rotated in deployments, which are rolled back, and no call fails'() {
          for (const encryptionKeys of [[FIRST, SECOND], [SECOND, FIRST], [FIRST, SECOND], [FIRST]]) {
            await service.deploy(encryptionKeys)
            await service.uses(...encryptionKeys)
            await old.call('setLocal', { encryptionKeys })
            assert.deepEqual(await service.failures(), [])
          }
        },

        async 'a rotation survives a deploy, a rollback of the release and its upgrade, and no call fails'() {
          await old.call('rotate', ROTATED)
          for (const library of [DEFAULT_LIBRARY, releasedLibrary(), DEFAULT_LIBRARY]) {
            await service.deploy(secret, library)
            await service.uses(ROTATED)
            assert.deepEqual(await service.failures(), [])
          }
        },

        async 'the rollback of a wrong secret joins'() {
          if (isShared) {
            await service.deploy([WRONG])
            await service.uses(WRONG)
          } else await assert.rejects(service.deploy([WRONG]), { code: 'ERR_JOIN_REFUSED' })
          // A process that is cut off could not finish its call.
          await service.deploy(secret, DEFAULT_LIBRARY, 'kill')
          await service.uses(ROTATED)
          const failures = await service.failures()
          if (!isShared) assert.deepEqual(failures, [])
        },

        async 'a replaced secret locks the leaked key out, and so does its rollback'() {
          for (const [leaked, key] of [
            [ROTATED, FRESH],
            [FRESH, FIRST],
          ]) {
            await old.call('setLocal', { encryptionKeys: [key] })
            await service.deploy([key], DEFAULT_LIBRARY, 'kill')
            await service.uses(key)
            const excluded = await tolerantMember(t, { nodeName: 'excluded', encryptionKeys: [leaked] })
            await assert.rejects(excluded.join([await service.web.call('address')]), {
              code: 'ERR_JOIN_REFUSED',
            })
            await excluded.shutdown()
            // Calls can fail while the two have different keys.
            await service.failures()
          }
          assert.deepEqual(await service.failures(), [])
        },
      }
      for (const [name, step] of Object.entries(steps)) await t.test(name, step)
    })

test('a share that the previous release has rotated keeps its keys, until the secret changes', {
  skip: withoutReleased,
}, async (t) => {
  const options = { nodeName: 'web', bind: '127.0.0.1:0', share: shareFolder(t) }
  const entry = fileURLToPath(releasedLibrary())
  let host = await SharingProcess.start(t, { ...options, encryptionKeys: [FIRST] }, { entry })
  await host.call('rotate', ROTATED)
  for (const [secret, keys] of [
    [FIRST, [ROTATED, FIRST]],
    [FRESH, [FRESH]],
  ] as const) {
    const next = await SharingProcess.start(t, { ...options, encryptionKeys: [secret] })
    await host.end()
    host = await hostAmong([next])
    const listed = await eventually('the keys', () => next.call('keys').catch(() => undefined))
    assert.deepEqual(new Set(Object.keys(listed)), new Set(keys))
  }
})
