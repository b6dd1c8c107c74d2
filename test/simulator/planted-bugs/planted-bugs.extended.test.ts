/** The first half of the planted bugs. */
import { testPlantedBugs } from './planted-bugs.ts'

testPlantedBugs(0)
