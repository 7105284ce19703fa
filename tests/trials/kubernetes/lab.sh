#!/usr/bin/env bash
# A real Kubernetes with one node, and an S3 bucket, for trials. It needs root, but no registry, no
# docker and no privileged container.
#
#   lab.sh up             starts it, and returns when pods can run
#   lab.sh load FILE      imports an image archive
#   lab.sh run COMMAND    runs a command in it, such as kubectl or helm
#   lab.sh is_up          succeeds if it runs
#   lab.sh down           ends all of its processes, and deletes its files
#
# It has its own network, mounts and process ids, and no route out. It changes no route, firewall
# rule or kernel setting of the machine. Network policies are stored but not enforced.
#
# LAB is its folder (default: target/kubernetes/lab). LAB_TOOLS is a conda prefix with the PACKAGES
# below (default: target/kubernetes/tools); `up` creates it with micromamba if it is missing.
set -euo pipefail
SELF=$(realpath "$0")
HERE=$(dirname "$SELF")
LAB=$(realpath -m "${LAB:-$HERE/../../../target/kubernetes/lab}")
LAB_TOOLS=$(realpath -m "${LAB_TOOLS:-$HERE/../../../target/kubernetes/tools}")

readonly PATIENCE_S=240
readonly PACKAGES=(
    kubernetes-{server,node,client}"=1.34.3" kubernetes-helm etcd cni-plugins coredns seaweedfs
)
readonly NETWORK=10.213.0.0/16 NODE=10.213.0.1 PODS=10.213.1.0/24
readonly SERVICES=10.213.96.0/24 API_SERVICE=10.213.96.1
readonly PAUSE=docker.io/library/pause:lab
# Nothing else is passed on, so no proxy, credential or kubeconfig of the caller is ever used.
readonly VARIABLES=(
    "LAB=$LAB" "LAB_TOOLS=$LAB_TOOLS" "HOME=$LAB" "KUBECONFIG=$LAB/kubeconfig"
    "PATH=$LAB_TOOLS/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
)

# shellcheck source=tests/trials/trial.sh
source "$HERE/../trial.sh"

up() {
    [[ ! -e "$LAB" ]] || fail "$LAB exists: run \`$0 down\` first"
    find_tools
    mkdir -p "$LAB"/{log,var-lib,cni,bucket,volumes}
    chmod 700 "$LAB"
    cd "$LAB"
    env -i "${VARIABLES[@]}" setsid --fork \
        unshare --net --mount --pid --uts --ipc --fork bash "$SELF" inside \
        </dev/null >log/lab.log 2>&1
    until_holds "the lab starts (see $LAB/log)" run ctr version
    load_pause
    until_holds "the node is ready (see $LAB/log)" \
        run kubectl wait --for condition=Ready --timeout 0 node/lab
    until_holds "the controllers run (see $LAB/log)" run kubectl get serviceaccount default
    until_holds "the bucket is made (see $LAB/log)" run curl --fail --user lab:lab --request PUT \
        --aws-sigv4 aws:amz:us-east-1:s3 --header "x-amz-content-sha256: UNSIGNED-PAYLOAD" \
        "http://$NODE:8333/lab"
}

load() {
    run ctr --namespace k8s.io images import - <"$1" >/dev/null
}

run() {
    is_up || return 1
    nsenter --target "$(<"$LAB/pid")" --net --mount --pid --uts --ipc \
        env -i --chdir "$PWD" "${VARIABLES[@]}" "$@"
}

down() {
    [[ -e "$LAB" ]] || return 0
    [[ -e "$LAB/log/lab.log" ]] || fail "$LAB is not a lab"
    if is_up; then
        # The first process of a namespace takes all others with it.
        local first
        first=$(<"$LAB/pid")
        kill -KILL "$first"
        until_holds "the lab ends" test ! -e "/proc/$first/ns/pid"
    fi
    until_holds "the lab's files are deleted" rm -rf "$LAB"
    # The empty control groups of the containers, in either version of the hierarchy.
    find /sys/fs/cgroup/{,*/}k8s.io -depth -type d -exec rmdir {} + 2>/dev/null || true
}

# The id alone could be that of another process by now.
is_up() {
    [[ -s "$LAB/pid" ]] && grep -qxzF "LAB=$LAB" "/proc/$(<"$LAB/pid")/environ" 2>/dev/null
}

find_tools() {
    ((EUID == 0)) || fail "it needs root"
    local program
    for program in containerd ctr runc iptables ip nsenter unshare gcc openssl curl; do
        command -v "$program" >/dev/null || fail "there is no $program; on Debian:" \
            "apt-get install containerd runc iptables iproute2 gcc libc6-dev openssl curl"
    done
    [[ ! "$LAB:$LAB_TOOLS:$HERE" =~ (^|:)/(run|var/lib|var/log)/ ]] ||
        fail "the lab hides /run, /var/lib and /var/log: keep its folders elsewhere"
    if [[ ! -e "$LAB_TOOLS" ]] && command -v micromamba >/dev/null; then
        say "installing Kubernetes in $LAB_TOOLS"
        micromamba create --quiet --yes --prefix "$LAB_TOOLS" --channel conda-forge "${PACKAGES[@]}"
    fi
    for program in bin/{kube-apiserver,kubelet,kubectl,helm,etcd,coredns,weed} lib/cni/ptp; do
        [[ -x "$LAB_TOOLS/$program" ]] || fail "there is no $LAB_TOOLS/$program; with conda," \
            "mamba or micromamba: create --prefix $LAB_TOOLS --channel conda-forge ${PACKAGES[*]}"
    done
}

# The process that holds the namespaces of a pod.
load_pause() {
    gcc -static -Os -x c -o pause - <<'END'
#include <signal.h>
#include <unistd.h>

static void leave(int signal) { _exit(0); }

int main(void) {
    signal(SIGTERM, leave);
    for (;;) pause();
}
END
    python3 "$HERE/image.py" pause "$PAUSE" pause.tar
    load pause.tar
}

# The first process of the lab's namespaces.
inside() {
    (($$ == 1)) || fail "only \`up\` runs this"
    # /proc is still the machine's, and tells the id that this process has there.
    local outer_pid
    read -r outer_pid _ </proc/self/stat
    make_mounts
    make_network
    make_credentials
    echo "$outer_pid" >pid
    start_containerd
    start_bucket
    start_control_plane
    start_node
    wait
}

make_mounts() {
    mount -t proc proc /proc
    mount -t tmpfs tmpfs /run
    mount --bind log /var/log
    mount --bind var-lib /var/lib
    # A kubelet wants to change six kernel settings of the whole machine. It cannot write them here,
    # and reads files that already have the values it wants.
    local folder setting
    for folder in /proc/sys/{vm,kernel,fs}; do
        mount --bind -o ro "$folder" "$folder"
    done
    mount -o remount,bind,ro /sys
    for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
        kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
        local file
        file=$(mktemp -p /run)
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "/proc/sys/${setting%=*}"
    done
    # Only within the lab: `unshare` has cut the ties to the machine's mounts.
    mount --make-rshared /
}

make_network() {
    hostname lab
    echo 1 >/proc/sys/net/ipv4/ip_forward # each network namespace has its own
    ip link set lo up
    ip address add "$NODE/32" dev lo
    # A packet for a Service needs some route before kube-proxy's rules redirect it.
    ip link add services type veth peer name nowhere
    ip link set services up
    ip route add "$SERVICES" dev services src "$NODE"
}

# One key serves the API and signs the tokens of service accounts. Pods get the authority.
make_credentials() {
    local request=(openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -days 7)
    "${request[@]}" -subj /CN=authority -addext basicConstraints=critical,CA:TRUE \
        -keyout ca.key -out ca.crt
    "${request[@]}" -subj /CN=api -CA ca.crt -CAkey ca.key -keyout api.key -out api.crt \
        -addext "subjectAltName=IP:$NODE,IP:$API_SERVICE,DNS:kubernetes.default.svc"
    local token
    token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" >tokens.csv
    kubectl config set-cluster lab --server "https://$NODE:6443" --certificate-authority ca.crt
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context lab --cluster lab --user admin
    kubectl config use-context lab
}

start() {
    "$@" >"log/$1.log" 2>&1 &
}

start_containerd() {
    cat >cni/lab.conflist <<END
{
  "cniVersion": "0.4.0",
  "name": "lab",
  "plugins": [{
    "type": "ptp",
    "ipam": {"type": "host-local", "subnet": "$PODS", "routes": [{"dst": "$NETWORK"}]}
  }]
}
END
    cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"] # it would create /opt/containerd

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$PAUSE"
restrict_oom_score_adj = true # lowering a score needs CAP_SYS_RESOURCE
disable_apparmor = true
disable_hugetlb_controller = true
cni = { bin_dir = "$LAB_TOOLS/lib/cni", conf_dir = "$LAB/cni" }
END
    start containerd --config containerd.toml
}

# At port 8333 of the node. The bucket, the key id and the secret are all `lab`.
start_bucket() {
    # SeaweedFS always puts sockets into /tmp, so it gets a /tmp of its own.
    touch /run/weed
    mount --bind "$LAB_TOOLS/bin/weed" /run/weed
    AWS_ACCESS_KEY_ID=lab AWS_SECRET_ACCESS_KEY=lab \
        unshare --mount sh -c 'mount --bind bucket /tmp && exec "$@"' - \
        /run/weed server -dir /tmp -ip "$NODE" -s3 -s3.port.iceberg 0 -master.telemetry=false \
        -master.volumeSizeLimitMB 256 -volume.max 64 >log/bucket.log 2>&1 &
}

start_control_plane() {
    start etcd --data-dir /run/etcd --listen-peer-urls http://127.0.0.1:2380 \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
    start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$NODE" \
        --tls-cert-file api.crt --tls-private-key-file api.key \
        --token-auth-file tokens.csv --authorization-mode RBAC \
        --service-cluster-ip-range "$SERVICES" --kubelet-preferred-address-types InternalIP \
        --service-account-issuer https://kubernetes.default.svc \
        --service-account-key-file api.key --service-account-signing-key-file api.key
    until_holds "the API server is ready" kubectl get --raw /readyz
    local alone=(--kubeconfig kubeconfig --leader-elect=false --secure-port 0)
    start kube-controller-manager "${alone[@]}" \
        --service-account-private-key-file api.key --root-ca-file ca.crt
    start kube-scheduler "${alone[@]}"
}

start_node() {
    cat >kubelet.yml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $NODE
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$NODE]
clusterDomain: cluster.local
resolvConf: ""
# The machine is not the kubelet's to manage.
protectKernelDefaults: true
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
volumePluginDir: /run/volume-plugins
# An image that was collected could not be pulled again.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
END
    start kubelet --config kubelet.yml --kubeconfig kubeconfig --node-ip "$NODE"
    # With zeros it leaves the kernel's connection tracking as it is.
    start kube-proxy --kubeconfig kubeconfig --cluster-cidr "$PODS" --oom-score-adj 0 \
        --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 \
        --conntrack-tcp-timeout-close-wait 0
    cat >Corefile <<END
cluster.local:53 {
    bind $NODE
    kubernetes cluster.local {
        kubeconfig $LAB/kubeconfig lab
    }
}
END
    start coredns -conf Corefile
}

case "${1:-}" in
    up | load | run | down | is_up | inside) "$@" ;;
    *) sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "$SELF" ;;
esac
