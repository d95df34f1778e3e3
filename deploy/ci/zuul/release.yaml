# The playbook of the job in jobs.yaml. Copy it to playbooks/reprosign/release.yaml. The node needs
# curl and git. Commands get their arguments as lists, so no shell reads the name of a tag.
- name: Release a tag
  hosts: all
  gather_facts: false
  tasks:
    - name: Require a new tag
      ansible.builtin.assert:
        that: zuul.tag is defined and zuul.newrev is defined
        fail_msg: This job runs only when a tag is created.

    - name: Create a private directory
      ansible.builtin.tempfile:
        state: directory
      register: work

    - name: Submit, wait, verify and upload
      block:
        - name: Download reprosign
          ansible.builtin.get_url:
            url: "{{ reprosign_install_url }}"
            checksum: sha256:{{ reprosign_install_sha256 }}
            dest: "{{ work.path }}/reprosign.tar.gz"
            mode: "0600"

        - name: Install reprosign
          ansible.builtin.command:
            argv: [tar, -xzf, reprosign.tar.gz, --strip-components=1]
            chdir: "{{ work.path }}"

        - name: Copy the policy and the certificate authority
          ansible.builtin.copy:
            src: "{{ item }}"
            dest: "{{ work.path }}/{{ item }}"
            mode: "0600"
          loop: "{{ [reprosign_policy, reprosign_nats_ca] | select | list }}"

        - name: Copy the certificates of the package archives, if the policy has any
          ansible.builtin.copy:
            src: "{{ item }}"
            dest: "{{ work.path }}/"
            mode: "0600"
          with_fileglob: [archives.keyring]

        - name: Write the secrets to files
          ansible.builtin.copy:
            content: "{{ reprosign[item] }}"
            dest: "{{ work.path }}/{{ item }}"
            mode: "0600"
          loop: [publisher_key, nats_seed, netrc]
          no_log: true

        # For an annotated tag, newrev may be the id of the tag object.
        - name: Find the commit
          ansible.builtin.command:
            argv: [git, rev-parse, --verify, "{{ zuul.newrev }}^{commit}"]
            chdir: "{{ zuul.project.src_dir }}"
          register: commit

        - name: Submit and wait
          ansible.builtin.command:
            argv: "{{ submit + (['--claim=' + reprosign_claim] if reprosign_claim else []) }}"
            chdir: "{{ work.path }}"
          vars:
            submit:
              - bin/reprosign
              - submit
              - git+{{ reprosign_repository }}@{{ zuul.tag }}
              - --commit={{ commit.stdout }}
              - --suite={{ reprosign_suite }}
              - --wait
              - --timeout=170m
              - --out=dist
              - --name={{ reprosign_publisher }}
              - --trust={{ reprosign_policy }}
              - --key=publisher_key
              - --nats-url={{ reprosign_nats_url }}
              - --nats-ca={{ reprosign_nats_ca }}
              - --nats-seed=nats_seed
              - --nats-patience=5m

        - name: Attach the signatures of rpm packages and EFI programs
          ansible.builtin.command:
            argv: [bin/reprosign, attach, --dir=dist, "--trust={{ reprosign_policy }}"]
            chdir: "{{ work.path }}"

        - name: Verify
          ansible.builtin.command:
            argv:
              - bin/reprosign
              - verify
              - --dir=dist
              - --trust={{ reprosign_policy }}
              - --suite={{ reprosign_suite }}
              - --version={{ zuul.tag }}
            chdir: "{{ work.path }}"

        - name: Upload
          ansible.builtin.shell:
            cmd: |
              for file in dist/*; do
                curl --fail --silent --show-error --retry 3 --globoff --netrc-file netrc --upload-file "$file" "$UPLOAD_URL" || exit
              done
            chdir: "{{ work.path }}"
          environment:
            UPLOAD_URL: "{{ reprosign_upload_url }}"

      always:
        - name: Remove the secrets
          ansible.builtin.file:
            path: "{{ work.path }}"
            state: absent
