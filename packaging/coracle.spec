# Builds on systems that have these libraries' development packages; the version is meson.build's.
# With --define "programs FOLDER" what was built there is packed, and nothing is compiled.

# The programs are stripped when they are laid out: there is nothing to make a debug package of.
%global debug_package %{nil}

Name:           coracle
Version:        0.1.0
Release:        1%{?dist}
Summary:        Replicated key-value store that speaks etcd's interface
License:        Apache-2.0
Source0:        coracle-%{version}.tar.gz

BuildRequires:  gcc
BuildRequires:  meson >= 1.0
BuildRequires:  ninja-build
BuildRequires:  protobuf-c-compiler
BuildRequires:  pkgconfig(libnghttp2)
BuildRequires:  pkgconfig(libuv)
BuildRequires:  pkgconfig(libprotobuf-c)
BuildRequires:  pkgconfig(libcrypto)
BuildRequires:  pkgconfig(libssl)
BuildRequires:  pkgconfig(json-c)
BuildRequires:  pkgconfig(yaml-0.1)
BuildRequires:  pkgconfig(libcares)
BuildRequires:  libdeflate-devel
BuildRequires:  libxcrypt-devel
BuildRequires:  llhttp-devel
BuildRequires:  systemd-rpm-macros
Requires(pre):  shadow-utils
%{?systemd_requires}
Provides:       etcd = 3.7.4
Conflicts:      etcd

%description
Coracle is etcd written anew in C: the same to clients, members, files and people, at a fraction of
the processor time and memory. This package brings the server etcd, the tools etcdctl and etcdutl,
and the service.

%prep
%autosetup

%build
%if %{undefined programs}
meson setup build-release -Dtests=false --buildtype=release -Db_pie=true
ninja -C build-release
%endif

%install
scripts/package-stage.sh %{?programs}%{!?programs:build-release} %{buildroot} %{_unitdir}
mv %{buildroot}%{_datadir}/zsh/vendor-completions %{buildroot}%{_datadir}/zsh/site-functions
install -d -m 700 %{buildroot}%{_sharedstatedir}/etcd

%pre
getent group etcd >/dev/null || groupadd -r etcd
getent passwd etcd >/dev/null ||
    useradd -r -g etcd -d %{_sharedstatedir}/etcd -s /sbin/nologin -c "etcd key-value store" etcd
exit 0

%post
%systemd_post etcd.service etcd-backup.timer

%preun
%systemd_preun etcd.service etcd-backup.timer

%postun
%systemd_postun_with_restart etcd.service

%files
%dir %{_docdir}/coracle
%license %{_docdir}/coracle/LICENSE
%doc %{_docdir}/coracle/README.md
%doc %{_docdir}/coracle/docs
%doc %{_docdir}/coracle/etcd-backup.cron
%{_bindir}/etcd
%{_bindir}/etcdctl
%{_bindir}/etcdutl
%{_libexecdir}/etcd-backup
%{_unitdir}/etcd.service
%{_unitdir}/etcd-backup.service
%{_unitdir}/etcd-backup.timer
%{_sysusersdir}/etcd.conf
%{_tmpfilesdir}/etcd.conf
%{_prefix}/lib/firewalld/services/etcd.xml
%{_mandir}/man1/etcdctl.1.gz
%{_mandir}/man1/etcdutl.1.gz
%{_mandir}/man5/etcd.conf.5.gz
%{_mandir}/man8/etcd.8.gz
%{_mandir}/man8/etcd-backup.8.gz
%{_datadir}/coracle
%{_datadir}/zsh/site-functions/_etcd
%{_datadir}/fish/vendor_completions.d/etcd.fish
%{_datadir}/bash-completion/completions/etcd
%{_datadir}/bash-completion/completions/etcdctl
%{_datadir}/bash-completion/completions/etcdutl
%{_datadir}/zsh/site-functions/_etcdctl
%{_datadir}/zsh/site-functions/_etcdutl
%{_datadir}/fish/vendor_completions.d/etcdctl.fish
%{_datadir}/fish/vendor_completions.d/etcdutl.fish
%dir %{_sysconfdir}/etcd
%config(noreplace) %{_sysconfdir}/etcd/etcd.conf
%config(noreplace) %{_sysconfdir}/etcd/backup.conf
%attr(700, etcd, etcd) %dir %{_sharedstatedir}/etcd
