# Packs the static programs. scripts/packages/rpm.sh defines tree, scripts and the two versions.
# One package serves CentOS 7 and its successors, so it uses nothing that rpm 4.11 lacks, and no
# macro of a distribution.

%global _binary_payload w2.xzdio
%global _binary_filedigest_algorithm 8
# The files are stripped and compressed already.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
# Written by packaging/rpm/pre.
%global state /var/lib/rpm-state/coracle

Name:           coracle
Version:        %{coracle_version}
Release:        1
Summary:        Replicated key-value store that speaks etcd's interface
License:        Apache-2.0 AND MIT AND BSD-2-Clause AND BSD-3-Clause AND ISC AND CC0-1.0 AND curl AND LGPL-2.1-or-later
AutoReqProv:    no
Requires(pre):  shadow-utils coreutils grep gzip sed
Provides:       etcd = %{etcd_version}
# No Conflicts: dnf would suggest --allowerasing, and then erase etcd although our preflight has
# refused. The conflict of the files stops such a transaction before it begins.

%description
Coracle is etcd written anew in C: the same to clients, members, files and people, at a fraction of
the processor time and memory. This package brings the server etcd, the tools etcdctl, etcdutl and
etcd-backup, and the services.

# With Obsoletes, dnf would stop and remove etcd although our preflight has refused. An upgrade that
# fails leaves the old package alone.
%package -n etcd
Version:        %{etcd_version}
Release:        1.coracle
Summary:        Replaces the distribution's etcd by Coracle
BuildArch:      noarch
Requires:       coracle
Requires(pre):  coracle

%description -n etcd
An empty package. Install it together with coracle on a host that has the package etcd.

%pre -n etcd
/usr/bin/etcd --version | grep -q '^Coracle'

%files -n etcd

%install
cp -a "%{tree}/." "%{buildroot}"
mv "%{buildroot}/usr/share/zsh/vendor-completions" "%{buildroot}/usr/share/zsh/site-functions"
install -d -m 700 "%{buildroot}/var/lib/etcd"

%pre -f %{scripts}/pre

%post
# rpm replaces settings that nobody has edited, but the member's data depends on them.
if [ -f %{state}/etcd.conf ] &&
    [ "$(cksum <%{state}/etcd.conf)" != "$(cksum </etc/etcd/etcd.conf)" ]; then
    mv /etc/etcd/etcd.conf /etc/etcd/etcd.conf.rpmnew
    cp -p %{state}/etcd.conf /etc/etcd/etcd.conf
fi
/usr/libexec/etcd-setup

%posttrans
# After a takeover. In an upgrade, the old package restarts the member.
[ ! -e %{state}/enable ] || systemctl enable etcd.service
[ ! -e %{state}/restart ] || systemctl restart etcd.service ||
    echo "coracle: etcd.service did not start: see 'journalctl -u etcd'" >&2
rm -rf %{state}

%preun -f %{scripts}/preun

%postun -f %{scripts}/postun

%files
%defattr(-, root, root, -)
%dir /usr/share/doc/coracle
%license /usr/share/doc/coracle/LICENSE
%license /usr/share/doc/coracle/licenses
%doc /usr/share/doc/coracle/README.md
%doc /usr/share/doc/coracle/CHANGELOG.md
%doc /usr/share/doc/coracle/SECURITY.md
%doc /usr/share/doc/coracle/docs
%doc /usr/share/doc/coracle/etcd-backup.cron
%doc /usr/share/man/man*/*
/usr/bin/*
/usr/libexec/*
# etcd-setup replaces this unit on an old systemd.
%verify(not md5 size mtime) /usr/lib/systemd/system/etcd.service
/usr/lib/systemd/system/etcd-backup.*
/usr/lib/systemd/system/etcd-archive.service
/usr/lib/systemd/system/etcd-drill.*
/usr/lib/sysusers.d/etcd.conf
/usr/lib/tmpfiles.d/etcd.conf
/usr/lib/firewalld/services/etcd.xml
/usr/share/coracle
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
%dir /etc/etcd
%config(noreplace) /etc/etcd/etcd.conf
%config(noreplace) /etc/etcd/backup.conf
%config(noreplace) %attr(600, root, root) /etc/etcd/backup.secrets
%attr(700, etcd, etcd) %dir /var/lib/etcd
