# What a node may ask Kubernetes: which addresses stand behind services of its own namespace, and
# how many pods its set is to have. `list` and `watch` cannot be narrowed to one name.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: peer-ring
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: peer-ring
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [peer-ring]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: peer-ring
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: peer-ring
subjects:
  - kind: ServiceAccount
    name: peer-ring
