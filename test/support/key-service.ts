// Gives each service of a test one key service, as a Redis port does.
import { KeyService } from '../../src/service/redis/key-service.ts'
import type { Service } from '../../src/service/service.ts'

const keyServices = new WeakMap<Service, KeyService>()

export function keyServiceOf(service: Service): KeyService {
  return keyServices.getOrInsertComputed(service, () => new KeyService(service))
}
