// Starts the application of the NestJS recipe, and fires its cron job as the scheduler would on the hour.
import { SchedulerRegistry } from '@nestjs/schedule'
import { app } from './main.js'

const job = app.get(SchedulerRegistry).getCronJob('report')
await job.stop()
// All replicas must be in the same hour, whenever the test runs.
Date.now = () => Date.parse('2030-01-01T09:00:02Z')
job.waitForCompletion = true
await job.fireOnTick()
if (!process.env.IS_SLOW) await app.close()
