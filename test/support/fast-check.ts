/** fast-check with a fixed seed, which `SEED` overrides. Tests import it from here. */
import fc from 'fast-check'
import { SEED } from './scale.ts'

fc.configureGlobal({ seed: SEED })

export default fc
