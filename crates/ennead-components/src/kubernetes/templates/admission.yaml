# Written by ennead. Rules for pods that run the image of an application. They select by image, so
# that a pod cannot escape them by lacking a label. Pods that exist already are left alone.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: ennead-limits }
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods] }
  variables:
    - name: containers
      expression: >-
        (object.spec.containers + object.spec.?initContainers.orValue([]))
        .filter(c, c.image.startsWith('{{ registry }}/'))
  validations:
    - expression: >-
        variables.containers.all(c, ['memory', 'ephemeral-storage'].all(name,
        quantity(string(dyn(c.resources).?limits[?name].orValue('0'))).isGreaterThan(quantity('0'))))
      message: >-
        a container with an image from {{ registry }} has no limit for memory or disk: set memory
        and ephemeral-storage in its resources.limits
    - expression: >-
        variables.containers.all(c,
        c.?securityContext.?capabilities.?drop.orValue([]).exists(it, it in ['NET_RAW', 'ALL']) &&
        !c.securityContext.capabilities.?add.orValue([]).exists(it, it.matches('(?i)NET_RAW|^ALL$')))
      message: >-
        a container with an image from {{ registry }} could open raw sockets: list NET_RAW in its
        securityContext.capabilities.drop, and not in add
    - expression: >-
        variables.containers.all(c, !c.?securityContext.?allowPrivilegeEscalation.orValue(true))
      message: >-
        a container with an image from {{ registry }} could gain privileges: set its
        securityContext.allowPrivilegeEscalation to false
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: ennead-limits }
spec: { policyName: ennead-limits, validationActions: [Deny] }
