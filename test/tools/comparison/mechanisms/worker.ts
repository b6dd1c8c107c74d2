/** A thread in which the source has its switches. */
import { register } from 'node:module'
import { pathToFileURL } from 'node:url'
import { workerData } from 'piscina'
import { modulePath } from '../../../support/checkout.ts'
import type { Figures, Scene } from './mechanism.ts'

export interface Trial {
  readonly scene: Scene
  readonly seed: number
  readonly off: string | undefined
}

register(pathToFileURL(modulePath('test/tools/mutations/hooks.ts')), { data: { replacement: workerData } })
const { playTrial } = await import('./trial.ts')

export default ({ scene, seed, off }: Trial): Promise<Figures> => playTrial(scene, seed, off)
