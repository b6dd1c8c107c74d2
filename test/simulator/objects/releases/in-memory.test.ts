/** States in memory outlive their code. */
import { testServiceInMemory } from './cases.ts'
import { simulateService } from './simulated-service.ts'

testServiceInMemory(async (t) => (await simulateService(t, 'in memory')).service)
