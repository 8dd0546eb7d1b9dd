// Runs every cell of the table of endings.
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { runCells } from './cells.ts'
import { cells } from './table.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
runCells(t, url, cells)
