/** The first half of the planted bugs. */
import { testPlantedBugs } from '../../simulator/planted-bugs/planted-bugs.ts'

testPlantedBugs(0)
