// Starts etcd, the API server, the controllers, the scheduler and CoreDNS on the cluster's first host. That host also runs
// kube-proxy, so its commands reach pods and services as an application's pod would.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { installed } from '../shell.ts'
import { eventually } from './eventually.ts'
import type { Namespaces } from './namespaces.ts'

const address = '10.77.0.100'
const certificate = 'api/apiserver.crt'

/** This host runs no kubelet, but kube-proxy waits for its Node object. */
const node = {
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name: 'control-plane' },
  spec: { unschedulable: true },
  status: { addresses: [{ type: 'InternalIP', address }] },
}

export async function startControlPlane(namespaces: Namespaces, dnsCacheSeconds: number): Promise<void> {
  writeConfiguration(namespaces, dnsCacheSeconds)
  namespaces.start('etcd', ['etcd', '--unsafe-no-fsync'])
  namespaces.start('kube-apiserver', [
    ...['kube-apiserver', '--etcd-servers=http://127.0.0.1:2379', '--cert-dir=api', '--token-auth-file=users.csv'],
    ...[`--bind-address=${address}`, `--advertise-address=${address}`, '--service-cluster-ip-range=10.96.0.0/12'],
    ...['--service-account-key-file=accounts.key', '--service-account-signing-key-file=accounts.key'],
    ...['--service-account-issuer=https://kubernetes.default.svc', '--kubelet-preferred-address-types=InternalIP'],
  ])
  await eventually('the API server is ready', () => namespaces.shell('kubectl get --raw /readyz'))
  const common = ['--kubeconfig=kubeconfig', '--secure-port=0', '--leader-elect=false']
  namespaces.start('kube-controller-manager', [
    ...['kube-controller-manager', ...common, '--flex-volume-plugin-dir=volume-plugins'],
    ...[`--root-ca-file=${certificate}`, '--service-account-private-key-file=accounts.key'],
    // After its first attempt, the controller returns to a deleted namespace only with this period, by default 5m.
    '--namespace-sync-period=10s',
  ])
  namespaces.start('kube-scheduler', ['kube-scheduler', ...common])
  namespaces.start('coredns', ['coredns', '-conf', 'Corefile'])
  await namespaces.shell(`kubectl create -f - <<<'${JSON.stringify(node)}'`)
  namespaces.start('kube-proxy', [
    'kube-proxy',
    '--config=kube-proxy.json',
    `--hostname-override=${node.metadata.name}`,
  ])
  await eventually('a service resolves and is routed', () =>
    namespaces.shell('kubectl get --raw /readyz --server https://kubernetes.default.svc --request-timeout 2s'),
  )
}

function writeConfiguration(namespaces: Namespaces, dnsCacheSeconds: number): void {
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const kubeconfig = {
    clusters: [{ name: 'test', cluster: { server: `https://${address}:6443`, 'certificate-authority': certificate } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  }
  const kubeProxy = {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    clientConnection: { kubeconfig: 'kubeconfig' },
    mode: 'nftables',
    // Zero leaves these settings of the kernel alone.
    conntrack: { maxPerCore: 0, tcpEstablishedTimeout: '0s', tcpCloseWaitTimeout: '0s' },
    oomScoreAdj: 0,
  }
  const corefile = `cluster.local {
    errors
    hosts stale-names {
      reload 1s
      fallthrough
    }
    kubernetes cluster.local {
      kubeconfig kubeconfig test
      ttl ${dnsCacheSeconds}
    }
    ${dnsCacheSeconds === 0 ? '' : `cache ${dnsCacheSeconds}`}
  }
  . {
    template ANY ANY {
      rcode NXDOMAIN
    }
  }`
  const files = {
    'accounts.key': privateKey.export({ type: 'sec1', format: 'pem' }),
    'users.csv': `${token},test,test,system:masters\n`,
    kubeconfig: JSON.stringify(kubeconfig),
    'kube-proxy.json': JSON.stringify(kubeProxy),
    Corefile: corefile,
    'stale-names': '',
    'bin/kubectl': `#!/bin/sh\nexec '${installed.kubernetes}/bin/kubectl' --warnings-as-errors "$@"\n`,
    // In this mode, runc continues when it cannot create a cgroup.
    'bin/runc': `#!/bin/sh\nexec '${installed.containerd}/usr/sbin/runc' --rootless=true "$@"\n`,
  }
  for (const [file, text] of Object.entries(files))
    writeFileSync(namespaces.pathOf(file), text, { mode: file.startsWith('bin/') ? 0o700 : 0o600 })
}
