import t from 'tap'
import { policyWarnings } from '../../../src/access/policy-warnings.ts'

const ofScope = (scope: string) => policyWarnings({ identities: { ann: { hold: [scope] } } })
const ofSubject = (subject: string) => policyWarnings({ identities: { ann: { subjects: { k8s: [subject] } } } })

t.test('patterns and variables of other systems get a warning', async (t) => {
  for (const scope of [
    'billing/+/x',
    'billing/#',
    'billing/.*',
    'billing.>',
    '^billing/',
    'job-[0-9]',
    'job-?',
    'job%',
  ])
    t.match(ofScope(scope), [/^identities.ann.hold\[0\] looks like a pattern/], scope)
  for (const scope of ['${TEAM}/', '$TEAM/', '{{ .Values.team }}/']) t.match(ofScope(scope), [/a variable/], scope)
  t.match(ofSubject('system:serviceaccount:reports:*'), [/^identities.ann.subjects.k8s\[0\] looks like a pattern/])
  t.match(policyWarnings({ identities: {}, issuers: { k8s: { issuer: 'k8s', audience: ' holdfast' } } }), [
    /^issuers.k8s.audience starts or ends with white space/,
  ])
})

t.test('ordinary names get none', async (t) => {
  const scopes = [
    '*',
    'a/',
    'a/*',
    'a:*',
    'a.*',
    '{user}:*',
    'c++/',
    'issue#1',
    'Outer$Inner',
    'queue[0]',
    'a%20b',
    'App\\Jobs\\*',
  ]
  for (const scope of scopes) t.strictSame(ofScope(scope), [], scope)
  for (const subject of ['auth0|123', 'a+b@example.com', 'repo:org/app:ref:refs/heads/main', 'CN=a,O=b'])
    t.strictSame(ofSubject(subject), [], subject)
})
